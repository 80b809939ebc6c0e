// The last list of hosts, and the verdict on the cluster. The header and the views share both, so that they agree.
import {Latest, field} from "./api.js";
import {sentence} from "./format.js";
import {problemsOfHosts, problemsOfMembers, problemsOfRollouts} from "./problems.js";

const HOSTS_EVERY_MS = 5000;

// The problems of the status must appear even if this fails, or takes seconds, as it does while a member is silent.
export const fleet = new Latest("hosts");

/** @param {Status} status */
const revisionOf = status => Number(field(status, "revision"));

/**
 * Requests the hosts if their list is older than ageMs or than the revision of status, and waits briefly.
 * @param {Status} status
 */
export const refreshFleet = async (status, ageMs = HOSTS_EVERY_MS) =>
  field(status, "quorum") ? fleet.refresh({}, ageMs, revisionOf(status)) : fleet.clear();

/**
 * Any change may break hosts, so a list counts only for the revision at which it was requested.
 * @param {Status} status
 */
export const isFleetCurrent = status => fleet.isCurrent(revisionOf(status));

/**
 * Returns why hosts may have problems that the page does not show, or nothing.
 * @param {Status} status
 */
function doubtAboutHosts(status) {
  if (!field(status, "quorum"))
    return "The hosts are not known without a quorum.";
  if (fleet.error)
    return `The hosts are not known. ${sentence(fleet.error)}`;
  if (!fleet.response)
    return "The hosts are not known yet. The member has not listed them.";
  if (!isFleetCurrent(status))
    return `The hosts are not known yet. Their last list is of revision ${fleet.revision}.`;
  const silent = fleet.response.silent.split("\n").filter(Boolean);
  return silent.length > 0 && `Some hosts may not be known. ${silent.map(sentence).join(" ")}`;
}

/**
 * The cluster is healthy if there is neither a problem nor a doubt.
 * @param {Status} status
 */
export function healthOf(status) {
  const {hosts, rollouts} = fleet.response || {hosts: [], rollouts: []};
  const problems = [...problemsOfMembers(status), ...problemsOfHosts(status, hosts), ...problemsOfRollouts(rollouts)];
  return {hosts, rollouts, problems, doubt: doubtAboutHosts(status)};
}
