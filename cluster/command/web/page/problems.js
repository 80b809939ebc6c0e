// What is wrong with hosts and rollouts, and the command that helps. The guide monitoring.md has the same advice.
import {counted} from "./format.js";
import {address, decode} from "./route.js";

const RECENT_FAILURE_MS = 3600000;

/**
 * @param {Status} status
 * @param {string} words
 */
export const commandFor = (status, words) => `concordfs ${words} --data${status.dataWord}`;

/**
 * @param {Status} status
 * @param {Host[]} hosts
 * @returns {Problem[]}
 */
export function problemsOfHosts(status, hosts) {
  const failed = hosts.filter(host => host.state === "failed").length;
  const canRetry = hosts.some(host => host.state === "failed" && host.isConnected);
  const diverged = hosts.filter(host => host.cause === "diverged").length;
  const late = hosts.filter(host => host.state === "late" && (host.lagSeconds === null || host.lagSeconds > 30) &&
    !host.cause).length;
  const absent = hosts.filter(host => host.state === "absent").length;
  const disconnected = hosts.filter(host => host.state === "disconnected").length;
  const lockedOut = hosts.filter(host => host.state === "locked-out").length;
  const warning = hosts.filter(host => host.warnings.length).length;
  return [
    {isUrgent: false, text: `The command has failed on ${counted(failed, "host")}.`, count: failed,
      link: address("hosts", {state: "failed"}),
      advice: canRetry ? "Publish a correction, or correct the hosts and run their commands again:"
        : "None of them is connected. If one is gone for good, give its name or id:",
      command: commandFor(status, canRetry ? "host retry --all" : "host forget NAME")},
    {isUrgent: false, count: lockedOut, link: address("hosts", {state: "locked-out"}),
      text: `${counted(lockedOut, "host")} ${lockedOut === 1 ? "is" : "are"} locked out with old files.`,
      advice: "After 30 days of absence, a host must be restarted with --join and a new invitation:",
      command: commandFor(status, "host invite GROUP --prefix PREFIX")},
    {isUrgent: false, text: `The copy on ${counted(diverged, "host")} is from before a restore or recovery.`,
      count: diverged, link: address("hosts", {state: "late"}),
      advice: "If the files of the cluster are right, this replaces it:", command: commandFor(status, "host adopt")},
    {isUrgent: false, text: `${counted(late, "host")} ${late === 1 ? "is" : "are"} late.`, count: late,
      link: address("hosts", {state: "late"}), command: commandFor(status, "wait")},
    {isUrgent: false, text: `${counted(absent, "absent host")} may lack the last change.`, count: absent,
      link: address("hosts", {state: "absent"}), advice: "If one is gone for good, give its name or id:",
      command: commandFor(status, "host forget NAME")},
    {isUrgent: false, text: `${counted(disconnected, "host")} ${disconnected === 1 ? "is" : "are"} disconnected.`,
      count: disconnected, link: address("hosts", {state: "disconnected"}),
      advice: "Run \"concordfs status\" there for the cause. If one is gone for good, give its name or id:",
      command: commandFor(status, "host forget NAME")},
    {isUrgent: false, text: `${counted(warning, "host")} ${warning === 1 ? "has" : "have"} warnings.`, count: warning,
      link: address("hosts", {find: "warning:"})},
  ].filter(problem => problem.count);
}

/**
 * @param {Rollout[]} rollouts
 * @returns {Problem[]}
 */
export const problemsOfRollouts = rollouts => rollouts.flatMap(({folder, state, progress, notes, results: [last]}) => {
  const name = decode(folder) || "all keys", link = address("hosts", {});
  const isRecent = last && last.hasFailed && Date.now() - Number(last.time) < RECENT_FAILURE_MS;
  const advice = state === "undoing" || state === "going_back" ? progress.split("\n")[0]
                 : state === "failed" || isRecent              ? last && last.text
                                                               : "";
  const verb = state === "going_back" ? "was stopped" : "has failed";
  return [
      ...notes.filter(note => note.isProblem)
          .map(({reason, isUrgent, remedies}) =>
                   ({isUrgent, text : `Rollouts of ${name}: ${reason}.`, remedies, link})),
      ...advice ? [ {isUrgent : false, text : `A rollout of ${name} ${verb}.`, advice, link} ] : [],
  ];
});
