// The view "Cluster".
import {Latest, field} from "./api.js";
import {element, tag} from "./dom.js";
import {bytes, clock, counted, duration, moment, number, sentence} from "./format.js";
import {healthOf, isFleetCurrent, refreshFleet} from "./health.js";
import {SAMPLED_MS, metric, samples} from "./metrics.js";
import {badge, card, command, link, remedies, state, table, unknown} from "./parts.js";
import {barPlot, linePlot, meter} from "./plot.js";
import {address, decode} from "./route.js";

const REASONS_MAX = 3;
// The states of a rollout that is under way. The others are final, or problems.js names them.
const UNDER_WAY = new Map([["pending", "is about to begin"], ["running", "is running"], ["baking", "is running"],
  ["no_hosts", "waits for hosts"], ["untested", "waits for hosts"], ["blocked", "is blocked"],
  ["paused", "is paused"]]);
const SPANS = [{name: "hour", stepS: 60}, {name: "day", stepS: 1440}, {name: "month", stepS: 43200}];

const saved = new Latest("activity");

/**
 * Emphasizes the first sentence, because further ones give advice.
 * @param {string} text
 */
function headline(text) {
  const end = `${text}. `.indexOf(". ") + 1;
  return [tag("strong", text.slice(0, end)), text.slice(end)];
}

/** @param {Problem} problem */
function problemItem(problem) {
  const reasons = [...new Set(problem.reasons)].filter(Boolean);
  return tag(problem.isUrgent ? "li.urgent" : "li",
    tag("p", headline(problem.text), " ", problem.link && element("a", {href: problem.link}, "Details")),
    reasons.slice(0, REASONS_MAX).map(reason => tag("p.mono", reason)),
    reasons.length > REASONS_MAX && tag("p.muted", `and ${counted(reasons.length - REASONS_MAX, "other message")}`),
    problem.advice && tag("p", problem.advice),
    problem.command && command(problem.command), remedies(problem.remedies || []));
}

/**
 * A folder without a policy can be paused too, but has no rollout.
 * @param {Rollout} rollout
 */
const rolloutLine = ({folder, state: name, policy, progress}) => policy && UNDER_WAY.has(name) && tag("p.rollout",
  tag("strong", `A rollout of ${decode(folder) || "all keys"} ${UNDER_WAY.get(name)}.`), " ",
  progress && `${sentence(progress.split("\n")[0])} `, link("hosts", {}, "Details"));

/** @param {ReturnType<healthOf>} health */
function summary({problems, doubt, rollouts}) {
  return tag("div.summary",
    tag("ul.problems", problems.map(problemItem)),
    doubt ? unknown(headline(doubt))
      : !problems.length && tag("p.healthy", headline("Healthy. All members respond, and there is no alarm.")),
    rollouts.map(rolloutLine));
}

/** @param {Status} status */
function lastBackup(status) {
  const time = Date.parse(String(field(status, "last backup"))), ageMs = Date.now() - time;
  if (Number.isNaN(time))
    return status.fields.some(([name]) => name === "last backup") ? "never" : "–";
  return element("span", {title: moment(time)}, ageMs < 2000 ? "now" : `${duration(ageMs)} ago`);
}

/**
 * @param {Status} status
 * @param {Host[]} hosts
 */
function figures(status, hosts) {
  const leader = status.members.find(member => member.isLeader);
  const present = status.members.filter(member => !member.isMissing).length;
  const [applied, stopped] = ["applied", "stopped"].map(name => hosts.filter(host => host.state === name).length);
  return tag("dl.figures", [
    ["Leader", leader && field(status, "quorum") ? leader.name : "none"],
    ["Members up", `${present} of ${status.members.length}`],
    ["Hosts up to date", [hosts.length ? `${number(applied)} of ${number(hosts.length)}` : "–",
      stopped > 0 && [" ", link("hosts", {state: "stopped"}, badge("stopped", `${number(stopped)} stopped`))]]],
    ["Revision", String(field(status, "revision"))],
    ["Keys", field(status, "keys") === null ? "–" : number(Number(field(status, "keys")))],
    ["Last backup", lastBackup(status)],
  ].map(([name, value]) => tag("div", tag("dt", name), tag("dd", value))));
}

/**
 * @param {Status} status
 * @param {Member} member
 */
function lagOf(status, member) {
  if (member.isSelf)
    return number(Number(field(status, "lag")));
  if (member.isLowOnDisk)
    return element("span.muted", {title: "It may have received changes that it cannot apply"}, "–");
  if (member.match !== null)
    return number(Math.max(0, Number(field(status, "index")) - member.match));
  const title = "Only the leader knows this, once the member has responded";
  return member.isLeader ? "0" : element("span.muted", {title}, "–");
}

/** @param {Status} status */
function members(status) {
  const rows = [...status.members].sort((a, b) => a.name.localeCompare(b.name)).map(member => [
    [tag("strong", member.name), member.isSelf && tag("span.muted", " (this one)")],
    member.isLeader ? badge("leader") : member.isVoter ? "voter" : "learner",
    !member.hasJoined ? badge("absent", "not joined")
      : member.isMissing ? badge("failed", "missing")
        : member.isLowOnDisk ? badge("late", "low on disk") : badge("applied", "up"),
    lagOf(status, member),
    member.heardMs === null ? "" : member.heardMs < 2000 ? "now" : `${duration(member.heardMs)} ago`,
    tag("span.mono", member.address),
  ]);
  return card("Members", `Version ${field(status, "version")}, level ${field(status, "level")}`,
    table(["Name", "Role", "State", "Lag.number", "Heard.wide", "Address.wide"], rows));
}

/**
 * @param {string} kind
 * @param {string} text
 */
const key = (kind, text) => tag(`span.key.${kind}`, text);

/** @param {Status} status */
function space(status) {
  const [used, history, limit, free, total] = ["quota_used", "history_bytes", "quota_limit", "disk_free", "disk_total"]
    .map(name => Number(field(status, name)) || 0);
  const files = used - history;
  const ageS = metric(status, "concordfs_history_age_seconds");
  return card("Space", ageS >= 2 && `History reaches back ${duration(ageS * 1000)}`, tag("div.body",
    tag("p.split", tag("span", "Quota"), tag("span", `${bytes(files)} of ${bytes(limit)}`)),
    meter(limit, [["series0", files]]),
    tag("p.legend", key("series0", `Files ${bytes(files)}`), tag("span", `Beside them, history ${bytes(history)}`)),
    tag("p.split", tag("span", "Disk of this member"), tag("span", `${bytes(free)} of ${bytes(total)} free`)),
    meter(total, [["absent", total - free]])));
}

/**
 * @param {Activity} activity
 * @param {{name: string, stepS: number}} span
 */
function saves(activity, span) {
  const stepMs = span.stepS * 1000;
  const bars = activity.counts.map((count, index) => {
    const time = activity.first + index * stepMs;
    return {value: count || 0, title: `${counted(count || 0, "revision")} from ${moment(time)}`,
      href: address("history", {since: `%40${time / 1000}`, until: `%40${time / 1000 + span.stepS}`})};
  });
  const total = `${counted(bars.reduce((sum, bar) => sum + bar.value, 0), "revision")} in the last ${span.name}`;
  const choices = SPANS.map(({name}) =>
    element("a", {"href": address("cluster", {span: name}), "aria-current": name === span.name && "true"}, name));
  return card("Saves", element("nav.choices", {"aria-label": "Period"}, choices), tag("div.body",
    barPlot(total, [moment(activity.first).slice(span.name === "hour" ? 11 : 0, 16), "now"], bars),
    tag("p.legend", key("series0", `${total}, per ${duration(stepMs).replace("60 s", "minute")}`),
      tag("span", "Locks and enrolments count too",
        activity.counts.includes(null) ? "; compacted revisions do not." : "."))));
}

function latency() {
  const now = Date.now();
  const spanMs = Math.min(SAMPLED_MS, Math.max(60000, samples.length ? now - samples[0].time : 0));
  /** @type {["save" | "flush", string][]} */
  const kinds = [["save", "Close or fsync on this mount"], ["flush", "Log flush"]];
  const labels = kinds.map(([kind, label]) => {
    const last = samples.map(sample => sample[kind]).filter(value => value !== null).pop();
    return `${label}: ${typeof last === "number" ? duration(last) : "none yet"}`;
  });
  return card("Latency", "Means, while this page is open", tag("div.body",
    linePlot(labels.join(", "), [clock(now - spanMs), "now"], duration,
      kinds.map(([kind]) => samples.map(sample => [1 - (now - sample.time) / spanMs, sample[kind]]))),
    tag("p.legend", labels.map((label, index) => key(`series${index}`, label)))));
}

/** @type {View} */
export const cluster = {
  title: "Cluster",
  isLive: true,
  controls() {
    saved.clear();
    return tag("h1", "Cluster");
  },
  async content(context) {
    const {status, params} = context, span = SPANS.find(({name}) => name === params.span) || SPANS[0];
    await Promise.all([refreshFleet(status), saved.refresh({step: String(span.stepS)}, 0)]);
    const health = healthOf(status);
    return [
      summary(health),
      figures(status, isFleetCurrent(status) ? health.hosts : []),
      tag("div.columns", members(status), space(status),
        saved.response && saved.isCurrent() ? saves(saved.response, span)
          : card("Saves", null, state("The saves are not known", saved.error && sentence(saved.error))),
        latency()),
    ];
  },
};
