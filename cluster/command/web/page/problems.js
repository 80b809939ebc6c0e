// The problems of hosts, rollouts and pauses, and the command that helps. The guide monitoring.md has the same advice.
import {counted, moment, sentence} from "./format.js";
import {address, decode} from "./route.js";

const RECENT_FAILURE_MS = 3600000;

/**
 * @param {Status} status
 * @param {string} words
 */
export const commandFor = (status, words) => `concordfs ${words} --data${status.dataWord}`;

/** @param {Pause} pause */
export const describePause = ({folder, author, since, reason}) =>
  sentence(`Paused: ${decode(folder) || "all keys"} by ${author} since ${moment(since)}: ${reason}`);

/**
 * @param {Status} status
 * @returns {Problem[]}
 */
export const problemsOfMembers = ({problems, pauses}) => [...problems, ...pauses.map(pause =>
  ({isUrgent: false, text: `${describePause(pause)} Pipelines cannot change it until "concordfs rollout resume".`,
    link: address("hosts", {})}))];

/**
 * @param {Status} status
 * @param {Host[]} hosts
 * @returns {Problem[]}
 */
export function problemsOfHosts(status, hosts) {
  const failed = hosts.filter(host => host.state === "failed");
  const canRetry = hosts.some(host => host.state === "failed" && host.isConnected);
  // Hosts report their problem only as text.
  const isDiverged = (/** @type {Host} */ host) => host.problem.includes("concordfs host adopt");
  const diverged = hosts.filter(isDiverged).length;
  const troubled = hosts.filter(host => host.problem && !isDiverged(host));
  const late = hosts.filter(host => host.state === "late" && !host.problem);
  const absent = hosts.filter(host => host.state === "absent").length;
  const disconnected = hosts.filter(host => host.state === "disconnected").length;
  const reconnecting = hosts.filter(host => host.state === "reconnecting").length;
  const lockedOut = hosts.filter(host => host.state === "locked-out").length;
  const warning = hosts.filter(host => host.warnings.length).length;
  return [
    {isUrgent: false, text: `The command has failed on ${counted(failed.length, "host")}.`, count: failed.length,
      link: address("hosts", {state: "failed"}), reasons: failed.map(host => host.reason),
      advice: canRetry ? "Publish a correction, or correct the hosts and run their commands again:"
        : "None of them is connected. If one is gone for good, give its name or id:",
      command: commandFor(status, canRetry ? "host retry --all" : "host forget NAME")},
    {isUrgent: false, count: lockedOut, link: address("hosts", {state: "locked-out"}),
      text: `${counted(lockedOut, "host")} ${lockedOut === 1 ? "is" : "are"} locked out with old files.`,
      advice: "After 30 days of absence, a host must be restarted with --join and a new invitation:",
      command: commandFor(status, "host invite GROUP --prefix PREFIX")},
    {isUrgent: false, text: `The copy on ${counted(diverged, "host")} is from before a restore or recovery.`,
      count: diverged, link: address("hosts", {find: "problem:"}),
      advice: "If the files of the cluster are right, this replaces it:", command: commandFor(status, "host adopt")},
    {isUrgent: false, count: troubled.length, link: address("hosts", {find: "problem:"}),
      text: `${counted(troubled.length, "host")} ${troubled.length === 1 ? "reports" : "report"} a problem.`,
      reasons: troubled.map(host => host.problem)},
    {isUrgent: false, isRoutine: true, count: late.length, link: address("hosts", {state: "late"}),
      text: `${counted(late.length, "host")} ${late.length === 1 ? "has" : "have"} not applied the last change yet.`,
      reasons: late.map(host => host.reason), advice: "To wait for that:", command: commandFor(status, "wait")},
    {isUrgent: false, text: `${counted(absent, "absent host")} may lack the last change.`, count: absent,
      link: address("hosts", {state: "absent"}), advice: "If one is gone for good, give its name or id:",
      command: commandFor(status, "host forget NAME")},
    {isUrgent: false, text: `${counted(disconnected, "host")} ${disconnected === 1 ? "is" : "are"} disconnected.`,
      count: disconnected, link: address("hosts", {state: "disconnected"}),
      advice: "Run \"concordfs status\" there for the cause. If one is gone for good, give its name or id:",
      command: commandFor(status, "host forget NAME")},
    {isUrgent: false, count: reconnecting, link: address("hosts", {state: "reconnecting"}),
      text: `${counted(reconnecting, "host")} may be reconnecting, because a member has just started or failed.`},
    {isUrgent: false, text: `${counted(warning, "host")} ${warning === 1 ? "has" : "have"} warnings.`, count: warning,
      link: address("hosts", {find: "warning:"})},
  ].filter(problem => problem.count);
}

/**
 * Returns how an attempt has ended, or nothing if it was confirmed or promoted.
 * @param {Result} result
 */
export const endingOf = ({isWithdrawn, aborted, hasFailed}) =>
  isWithdrawn ? "withdrawn" : !hasFailed ? "" : aborted ? "stopped" : "failed";

/**
 * Returns " by root@a: REASON", as far as that is known.
 * @param {Result} result
 */
export const authorshipOf = ({by, reason}) => (by ? ` by ${by.split("  ")[0]}` : "") + (reason ? `: ${reason}` : "");

/**
 * Returns the problem of an attempt that is being taken back, or that has recently ended unconfirmed.
 * @param {Rollout} rollout
 * @param {string} name
 */
function setbackOf({state, isUndoing, isAborted, progress, results: [last]}, name) {
  const setback = (/** @type {string} */ verb, /** @type {string} */ advice) =>
    [{text: sentence(`A rollout of ${name} ${verb}`), advice}];
  const ending = last && endingOf(last), [current] = progress.split("\n");
  if (isUndoing)
    return setback(isAborted ? "was stopped" : "has failed", current);
  if (ending && (state === "failed" || Date.now() - Number(last.time) < RECENT_FAILURE_MS))
    return setback(ending === "failed" ? "has failed" : `was ${ending}${authorshipOf(last)}`,
      state === "going_back" ? current : last.text);
  return state === "going_back" ? setback("was stopped", current) : [];
}

/**
 * @param {Rollout[]} rollouts
 * @returns {Problem[]}
 */
export const problemsOfRollouts = rollouts => rollouts.flatMap(rollout => {
  const name = decode(rollout.folder) || "all keys", link = address("hosts", {});
  return [
    ...rollout.notes.filter(note => note.isProblem)
      .map(({reason, isUrgent, remedies}) => ({isUrgent, text: `Rollouts of ${name}: ${reason}.`, remedies, link})),
    ...setbackOf(rollout, name).map(setback => ({...setback, isUrgent: false, link})),
  ];
});
