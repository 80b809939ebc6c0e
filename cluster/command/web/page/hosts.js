// The view "Hosts": where each client mount stands with the last change of its prefix.
import {field} from "./api.js";
import {element, tag} from "./dom.js";
import {counted, duration, moment, number, sentence} from "./format.js";
import {fleet, isFleetCurrent, refreshFleet} from "./health.js";
import {
  badge, buttonLink, card, command, form, keptParameter, link, loading, outdated, pager, remedies, state, table,
} from "./parts.js";
import {authorshipOf, commandFor, describePause, endingOf} from "./problems.js";
import {address, decode, encode} from "./route.js";

// In the order in which hosts are listed. The totals show a rare state only if a host has it.
const STATES = ["failed", "locked-out", "keeps-change", "going-back", "late", "absent", "disconnected", "reconnecting",
  "stopped", "held", "applied"];
// It is counted and filtered like a state, but a host has it in addition to its state.
const WARNED = "warned";
const RARE_STATES = ["locked-out", "keeps-change", "going-back", "disconnected", "reconnecting", "stopped", "held",
  WARNED];
const LIST_AGE_MS = 2000;
const PAGE_SIZE = 50, GROUPS_MAX = 12, SQUARES_MAX = 2000, REASONS_MAX = 3, ID_DIGITS = 12, RESULTS_MAX = 3;
// The state of a rollout borrows the colour of a host's state. Those that are missing here look like "held".
const ROLLOUT_BADGES = new Map([
    [ "confirmed", "applied" ], [ "no_hosts", "late" ], [ "undoing", "failed" ],
    [ "failed", "failed" ], [ "blocked", "failed" ], [ "paused", "late" ], [ "going_back", "late" ],
    [ "ended", "absent" ], [ "stopped", "late" ], [ "withdrawn", "late" ]
]);

/**
 * Keeps the order in which the values first occur.
 * @param {Host[]} hosts
 * @param {(host: Host) => string} valueOf
 */
function groupBy(hosts, valueOf) {
  /** @type {Map<string, Host[]>} */
  const groups = new Map();
  for (const host of hosts) {
    const group = groups.get(valueOf(host)) || [];
    group.push(host);
    groups.set(valueOf(host), group);
  }
  return [...groups];
}

/**
 * @param {Host} host
 * @param {string | undefined} name a state, WARNED, or nothing for all hosts
 */
const isAmong = (host, name) => !name || host.state === name || (name === WARNED && host.warnings.length > 0);

/**
 * Returns the number of hosts in each state, as links that filter the list. The first, without a name, is "all".
 * @param {Host[]} hosts
 * @param {Params} params
 */
function totals(hosts, params) {
  const states = [...STATES, WARNED].filter(name =>
    !RARE_STATES.includes(name) || name === params.state || hosts.some(host => isAmong(host, name)));
  return element("nav.figures", {"aria-label": "States"}, [undefined, ...states].map(name => {
    const count = hosts.filter(host => isAmong(host, name)).length;
    return element(`a.${name && count ? name : ""}`, {
      "href": address("hosts", {...params, state: name, page: undefined}),
      "aria-current": params.state === name && "true",
    }, tag("span.name", name === WARNED ? "with warnings" : name || "all"), tag("span.value", number(count)));
  }));
}

/**
 * The labels let the links of "Cluster" filter for problems and warnings.
 * @param {Host} host
 */
const messagesOf = ({reason, problem, warnings}) =>
  [reason === problem ? "" : reason, problem && `problem: ${problem}`, ...warnings.map(text => `warning: ${text}`)]
    .filter(Boolean);

/** @param {Host[]} hosts */
const stateBadges = hosts =>
  groupBy(hosts, host => host.state).map(([kind, some]) => badge(kind, `${number(some.length)} ${kind}`));

/**
 * The card of a group: its prefixes with their last changes, a square for each host, and the first messages.
 * @param {string} name
 * @param {Host[]} hosts
 */
function group(name, hosts) {
  const reasons = groupBy(hosts, host => host.problem || host.reason).filter(([reason]) => reason);
  const prefixes = groupBy(hosts, host => host.prefix).slice(0, REASONS_MAX).map(([path, [{wanted}]]) => tag("span",
    link("history", {path}, decode(path) || "all keys"),
    wanted !== null && wanted > 1 && [" at ", link("diff", {revision: String(wanted), path}, `revision ${wanted}`)]));
  return card(link("hosts", {group: encode(name)}, name), stateBadges(hosts), tag("div.body",
    tag("p.legend", prefixes),
    element("div.squares", {"aria-hidden": "true"},
      hosts.slice(0, SQUARES_MAX).map(host => element(`i.${host.state}`, {title: `${host.name}: ${host.state}`}))),
    tag("ul.reasons", reasons.slice(0, REASONS_MAX).map(([reason, some]) =>
      tag("li", badge(some[0].state, `${number(some.length)} ×`), tag("span.mono", reason))),
    reasons.length > REASONS_MAX && tag("li.muted", `and ${counted(reasons.length - REASONS_MAX, "other message")}`))));
}

/**
 * @param {Result} result
 * @param {Key} path
 */
function resultItem(result, path) {
  const {time, base, target, text} = result, ending = endingOf(result), authorship = authorshipOf(result);
  const change = base + 1 < target ? {from: String(base), to: String(target)} : {revision: String(target)};
  return tag("li", link("diff", {...change, path}, badge(ROLLOUT_BADGES.get(ending) || "applied", moment(time))),
    tag("span.mono", text), authorship && tag("span", sentence(`${ending || "ended"}${authorship}`)));
}

/**
 * Returns the badge for the state, unless that of a pause replaces it.
 * @param {Rollout} rollout
 * @param {boolean} hasTroubledHosts
 */
function verdictOf({state: name, lost, isAborted, pauses, results: [last]}, hasTroubledHosts) {
  const ending = last && endingOf(last);
  if (ending && (name === "confirmed" || name === "failed"))
    return badge(ROLLOUT_BADGES.get(ending) || "failed", `last rollout ${ending}`);
  if (name === "undoing" && isAborted)
    return badge("late", "stopped, undoing");
  if (pauses.length > 0 && (name === "confirmed" || name === "paused"))
    return null;
  const isDoubtful = name === "confirmed" && (hasTroubledHosts || lost > 0);
  return badge(isDoubtful ? "absent" : ROLLOUT_BADGES.get(name) || "held", name.replace("_", " "));
}

/**
 * A confirmed folder is green only while its hosts are well, and its last rollout has succeeded.
 * @param {Rollout} rollout
 * @param {Host[]} all
 */
function rolloutCard(rollout, all) {
  const {folder: path, policy, progress, pauses, results, actions} = rollout;
  const troubled = all.filter(host => (host.state === "failed" || host.state === "disconnected") &&
    (host.prefix.startsWith(path) || path.startsWith(host.prefix)));
  return card(["Rollouts of ", link("history", {path}, decode(path) || "all keys")],
    [pauses.length > 0 && badge("late", "paused"), verdictOf(rollout, troubled.length > 0), stateBadges(troubled)],
    tag("div.body",
      tag("p.legend", policy || "no policy"),
      progress.split("\n").filter(Boolean).map(line => tag("p.mono", line)),
      rollout.notes.map(note => [
        (note.code === "paused" ? pauses.map(describePause) : [sentence(note.reason)])
          .map(text => tag("p", tag("strong", text))),
        remedies(note.remedies)]),
      tag("ul.reasons", results.slice(0, RESULTS_MAX).map(result => resultItem(result, path))),
      actions.length > 0 && tag("ul.reasons.actions", actions.map(({time, folder, text}) =>
        tag("li", tag("span.muted", moment(time)),
          tag("span.mono", folder === path ? text : `${decode(folder) || "all keys"} ${text}`))))));
}

/**
 * @param {Host[]} hosts
 * @param {Host[]} all also those that are filtered out; a host that shares its name is shown with its id
 * @param {Params} params
 */
function list(hosts, all, params) {
  const named = new Map(groupBy(all, host => host.name));
  const idOf = (/** @type {Host} */ {id, name}) =>
    (named.get(name) || []).length > 1 && tag("span.mono.muted", ` ${id.slice(0, ID_DIGITS)}`);
  const pages = Math.ceil(hosts.length / PAGE_SIZE);
  const page = Math.max(1, Math.min(pages, Math.floor(Number(params.page)) || 1));
  if (!pages)
    return state("No host matches", buttonLink("hosts", {}, "Show all hosts"));
  // Times are at least 2 s, because duration would show shorter ones in milliseconds.
  const rows = hosts.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE).map(host => [
    [tag("strong", host.name), idOf(host)], host.group, badge(host.state),
    messagesOf(host).map(text => tag("p.mono", text)), host.revision,
    host.lagSeconds !== null && duration(Math.max(2, host.lagSeconds) * 1000),
    host.isConnected ? "now" : host.seen ? `${duration(Math.max(2000, Date.now() - host.seen))} ago` : "never",
    host.version,
  ]);
  return card(counted(hosts.length, "host"), "Failed and late ones first",
    tag("div.stacked", table(["Name.label", "Group.wide", "State", "Message.text", "Revision.number.wider",
      "Behind.number.wide", "Seen.wide", "Version.wider"], rows)),
    pages > 1 && pager(page > 1 && buttonLink("hosts", {...params, page: String(page - 1)}, "Previous"),
      tag("span.muted", `Page ${page} of ${pages}`),
      page < pages && buttonLink("hosts", {...params, page: String(page + 1)}, "Next")));
}

/**
 * @param {string} text
 * @param {Key | undefined} filter
 */
const matches = (text, filter) => text.toLowerCase().includes(decode(filter).toLowerCase());

/** @type {View} */
export const hosts = {
  title: "Hosts",
  isLive: true,
  controls: params => [tag("h1", "Hosts"),
    form("hosts", params, [["find", "Name or message", "all hosts"], ["group", "Group", "all groups"]], "Filter",
      keptParameter("state", params), (params.find || params.group) && buttonLink("hosts", {}, "Clear"))],
  async content({params, status}) {
    if (!field(status, "quorum"))
      return state("The hosts are unknown without a quorum", "They keep their copies meanwhile.",
        buttonLink("cluster", {}, "See what is missing"));
    await refreshFleet(status, LIST_AGE_MS);
    const {response, error, time} = fleet;
    if (!response)
      return error ? state("The member could not answer", sentence(error)) : loading();
    const age = !isFleetCurrent(status) && outdated(time, error || "The member has not listed the hosts again yet.");
    response.hosts.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
    const rollouts =
        response.rollouts
            .filter(({policy, results, notes, actions}) => policy || results.length || notes.length || actions.length)
            .map(rollout => rolloutCard(rollout, response.hosts));
    if (!response.hosts.length)
      return [age, rollouts, state("There are no hosts yet",
        "A host is a read-only client mount of one folder. Once a member runs with --listen-hosts, invite some:",
        command(commandFor(status, "host invite web --prefix /app/ --uses 100")))];
    // Otherwise the link to the group "web" would also select "web-eu".
    const isWholeName = response.hosts.some(host => encode(host.group) === params.group);
    const chosen = response.hosts.filter(host =>
      (isWholeName ? encode(host.group) === params.group : matches(host.group, params.group)) &&
      matches([host.name, ...messagesOf(host)].join("\n"), params.find));
    const groups = groupBy(chosen, host => host.group);
    return [
      age,
      tag("ul.problems", response.silent.split("\n").filter(Boolean).map(line => tag("li", tag("p", line)))),
      totals(chosen, params),
      rollouts,
      tag("div.columns", groups.slice(0, GROUPS_MAX).map(([name, some]) => group(name, some))),
      groups.length > GROUPS_MAX &&
        tag("p.note", `${counted(groups.length - GROUPS_MAX, "more group")}: filter by one.`),
      list(chosen.filter(host => isAmong(host, params.state)), response.hosts, params),
    ];
  },
};
