// The view "Cluster".
import {field, request} from "./api.js";
import {element, tag} from "./dom.js";
import {bytes, clock, counted, duration, moment, number} from "./format.js";
import {SAMPLED_MS, metric, samples} from "./metrics.js";
import {badge, card, command, remedies, table} from "./parts.js";
import {barPlot, linePlot, meter} from "./plot.js";
import {problemsOfHosts, problemsOfRollouts} from "./problems.js";
import {address} from "./route.js";

const HOSTS_EVERY_MS = 5000, HOSTS_WAIT_MS = 700;
const SPANS = [{name: "hour", stepS: 60}, {name: "day", stepS: 1440}, {name: "month", stepS: 43200}];

/** The last response to "hosts". It takes seconds while a member is silent, so the view waits only briefly. */
const fleet = {hosts: /** @type {Host[]} */ ([]), rollouts: /** @type {Rollout[]} */ ([]), dueAt: 0};

/** @param {Context} context */
async function refreshHosts(context) {
  if (!field(context.status, "quorum")) {
    Object.assign(fleet, {hosts: [], rollouts: [], dueAt: 0});
    return;
  }
  if (Date.now() < fleet.dueAt)
    return;
  // No second request starts while this one runs.
  fleet.dueAt = Infinity;
  const done = request("hosts", {}, context).then(
    ({hosts, rollouts}) => Object.assign(fleet, {hosts, rollouts, dueAt: Date.now() + HOSTS_EVERY_MS}),
    () => Object.assign(fleet, {hosts: [], rollouts: [], dueAt: 0}));
  await Promise.race([done, new Promise(resolve => setTimeout(resolve, HOSTS_WAIT_MS))]);
}

/**
 * Emphasizes the first sentence, because further ones give advice.
 * @param {string} text
 */
function headline(text) {
  const end = `${text}. `.indexOf(". ") + 1;
  return [tag("strong", text.slice(0, end)), text.slice(end)];
}

/** @param {Problem[]} problems */
function summary(problems) {
  if (!problems.length)
    return tag("p.healthy", tag("strong", "Healthy."), " All members respond, and there is no alarm.");
  return tag("ul.problems", problems.map(problem => tag(problem.isUrgent ? "li.urgent" : "li",
    tag("p", headline(problem.text), " ", problem.link && [element("a", {href: problem.link}, "Show them."), " "],
      problem.advice),
    problem.command && command(problem.command), remedies(problem.remedies || []))));
}

/** @param {Status} status */
function lastBackup(status) {
  const time = Date.parse(String(field(status, "last backup"))), ageMs = Date.now() - time;
  if (Number.isNaN(time))
    return status.fields.some(([name]) => name === "last backup") ? "never" : "–";
  return element("span", {title: moment(time)}, ageMs < 2000 ? "now" : `${duration(ageMs)} ago`);
}

/** @param {Status} status */
function figures(status) {
  const leader = status.members.find(member => member.isLeader);
  const present = status.members.filter(member => !member.isMissing).length;
  const applied = fleet.hosts.filter(host => host.state === "applied").length;
  return tag("dl.figures", [
    ["Leader", leader && field(status, "quorum") ? leader.name : "none"],
    ["Members up", `${present} of ${status.members.length}`],
    ["Hosts up to date", fleet.hosts.length ? `${number(applied)} of ${number(fleet.hosts.length)}` : "–"],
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
  const [used, limit, free, total] = ["quota_used", "quota_limit", "disk_free", "disk_total"]
    .map(name => Number(field(status, name)));
  const files = Math.min(used, metric(status, "etcd_mvcc_db_total_size_in_use_in_bytes") || 0);
  const ageS = metric(status, "concordfs_history_age_seconds");
  return card("Space", ageS >= 2 && `History reaches back ${duration(ageS * 1000)}`, tag("div.body",
    tag("p.split", tag("span", "Quota"), tag("span", `${bytes(used)} of ${bytes(limit)}`)),
    meter(limit, [["series0", files], ["series1", used - files]]),
    tag("p.legend", key("series0", `Files ${bytes(files)}`), key("series1", `History ${bytes(used - files)}`)),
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
  everyMs: 0,
  controls() {
    Object.assign(fleet, {hosts: [], rollouts: [], dueAt: 0});
    return tag("h1", "Cluster");
  },
  async content(context) {
    const {status, params} = context, span = SPANS.find(({name}) => name === params.span) || SPANS[0];
    await refreshHosts(context);
    const activity = await request("activity", {step: String(span.stepS)}, context);
    return [
      summary([...status.problems, ...problemsOfHosts(status, fleet.hosts), ...problemsOfRollouts(fleet.rollouts)]),
      figures(status),
      tag("div.columns", members(status), space(status), saves(activity, span), latency()),
    ];
  },
};
