// What is wrong, and the command that helps. The guide monitoring.md has the same advice.
import {field} from "./api.js";
import {counted, sentence} from "./format.js";
import {metric} from "./metrics.js";
import {address, decode} from "./route.js";

const NEARLY_FULL = 0.8, LOW_DISK = 2 ** 30, HOUR_S = 3600;
const RECENT_FAILURE_MS = 3600000;
const QUOTA_COMMAND = "config set quota SIZE";

/**
 * @param {Status} status
 * @param {string} words
 */
export const commandFor = (status, words) => `concordfs ${words} --data${status.dataWord}`;

/**
 * Suggests a compaction only for a time that the history reaches, because compact refuses any other.
 * @param {Status} status
 */
function diskAdvice(status) {
  const ageS = metric(status, "concordfs_history_age_seconds");
  return ageS > HOUR_S ? {advice: "Free space on that disk, or delete older history:",
    command: commandFor(status, `compact ${ageS > 24 * HOUR_S ? "1d" : "1h"}`)} : {advice: "Free space on that disk."};
}

/**
 * @param {Status} status
 * @param {string} text
 * @param {ProblemCode} code
 * @returns {Problem}
 */
function ofAlarm(status, text, code) {
  if (code === "quota_full")
    return {isUrgent: true, text: "Alarm: quota full.",
      advice: "Delete files, or raise the quota, which also keeps the history:",
      command: commandFor(status, QUOTA_COMMAND)};
  const remedy = code === "disk_full" ? diskAdvice(status)
    : code === "client_alarm" ? {advice: "When its cause is gone:", command: commandFor(status, "alarm disarm")} : {};
  return {isUrgent: true, text: `Alarm: ${text}.`, ...remedy};
}

/**
 * @param {Status} status
 * @param {string} name
 * @param {string} text
 * @param {ProblemCode} code
 * @returns {Problem | null}
 */
function ofField(status, name, text, code = null) {
  /** @type {(advice: string, words: string) => Problem} */
  const warning = (advice, words) => ({isUrgent: false, text: "", advice, command: commandFor(status, words)});
  if (name === "alarm")
    return ofAlarm(status, text, code);
  if (name === "low on disk")
    return {isUrgent: false, text: `Members with a nearly full disk: ${text}. They may be behind.`,
      ...diskAdvice(status)};
  if (code === "store_damaged")
    return {...warning("Check all members, and repair what can be repaired:", "verify"), isUrgent: true,
      text: sentence(text)};
  if (name === "damaged file")
    return {isUrgent: false, text: `This file is damaged: ${text}`};
  if (name === "damaged members")
    return {...warning("They repair themselves. To wait for that:", "verify"),
      text: `Members with a damaged store: ${text}.`};
  if (name === "last error")
    return {...warning("The member's log has more. When it is mended, this succeeds:", "health"), isUrgent: true,
      text: sentence(text)};
  if (name === "conflicts")
    return {...warning("List, restore or drop them:", "conflicts"),
      text: `${counted(Number(text), "file")} could not be saved on this member's mount.`};
  if (code === "history_quota" && Number(field(status, "quota_used")) > Number(field(status, "quota_limit")) / 2)
    return {...warning("Raise it:", QUOTA_COMMAND), text: "History is deleted early, because of the quota."};
  if (code === "history_disk" && Number(field(status, "disk_free")) < LOW_DISK)
    return {isUrgent: false, text: "History was deleted early, because a disk was nearly full.",
      advice: "That happens if a majority of the voters has less than 192 MiB free, and it helps."};
  if (name === "clock_behind_s")
    return {isUrgent: false, text: `The clock of this host is ${text} s behind, or a leader's clock was ahead.`,
      advice: "If the time is right here and on the leader, this warning ends by itself. Otherwise, run there:",
      command: "timedatectl set-ntp true"};
  if (name === "slow disk" || name === "slow link")
    return {isUrgent: false, text: sentence(`${name}: ${text}`), advice: "Saves take longer."};
  if (name === "expiry") {
    const [fact, advice] = text.split("; ").map(sentence);
    return {isUrgent: false, text: fact, advice};
  }
  // These name their remedy themselves.
  if (["older disk", "waiting", "refused", "transfer", "backup", "scrub", "damaged history", "slow reads",
    "starting"]
    .includes(name) || name.startsWith("peer "))
    return {isUrgent: false, text: sentence(`${name}: ${text}`)};
  return ["advice", "warning", "no address", "certificate"].includes(name)
    ? {isUrgent: false, text: sentence(text)} : null;
}

/**
 * @param {Status} status
 * @returns {Problem[]} urgent ones first
 */
export function problemsOf(status) {
  const hasQuorum = field(status, "quorum") === true, limit = Number(field(status, "quota_limit"));
  /** @type {(Problem | false | null)[]} */
  const all = [
    !hasQuorum && {
      isUrgent: true, text: "There is no quorum, so nothing can be saved.",
      ...(field(status, "no address") ? {advice: "First correct the address of this member."} : {
        advice: "Start the missing members. Only if a majority is lost for good, stop this member and run:",
        command: commandFor(status, "recover"),
      }),
    },
    ...status.members.filter(member => member.isMissing).map(member => ({
      isUrgent: false, text: `Member ${member.name} ${member.hasJoined ? "does not respond" : "has not joined"}.`,
      advice: (member.hasJoined ? "Read its log, and start it again." : "Start it with its invitation.") +
        (hasQuorum ? " If it is gone for good:" : ""),
      command: hasQuorum ? commandFor(status, `member remove${member.word}`) : undefined,
    })),
    ...status.fields.map(([name, value, code]) => value !== null && ofField(status, name, String(value), code)),
    metric(status, "concordfs_mount_conflicts") > 0 &&
      ofField(status, "conflicts", String(metric(status, "concordfs_mount_conflicts"))),
    metric(status, "etcd_mvcc_db_total_size_in_use_in_bytes") > NEARLY_FULL * limit &&
      !metric(status, "concordfs_quota_full") && {
      isUrgent: false, text: "The files nearly fill the quota.", advice: "Delete files, or raise the quota:",
      command: commandFor(status, QUOTA_COMMAND),
    },
  ];
  return /** @type {Problem[]} */ (all.filter(Boolean)).sort((a, b) => Number(b.isUrgent) - Number(a.isUrgent));
}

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
  const advice = state === "undoing" ? progress.split("\n")[0]
    : state === "failed" || isRecent ? last && last.text : "";
  return [
    ...notes.filter(note => note.isProblem).map(({reason, isUrgent, remedies}) =>
      ({isUrgent, text: `Rollouts of ${name}: ${reason}.`, remedies, link})),
    ...advice ? [{isUrgent: false, text: `A rollout of ${name} has failed.`, advice, link}] : [],
  ];
});
