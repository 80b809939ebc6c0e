// The view "History": a timeline of commands, or with "each" of revisions.
import {request} from "./api.js";
import {element, identified, tag} from "./dom.js";
import {clock, counted, day, moment, number, visible} from "./format.js";
import {
  badge, buttonLink, card, erasedMark, form, keptParameter, link, pager, remarks, state, undoCommand, unknownPath,
} from "./parts.js";

/**
 * The diff is limited to the path of a filter, unless the files had another name then.
 * @param {Entry} entry
 * @param {Key | undefined} path
 * @returns {Params}
 */
export function diffOf(entry, path = "") {
  const isWithin = path && entry.changes.every(change => change.key.startsWith(path));
  return {revision: String(entry.revision), path: isWithin ? path : undefined};
}

/** @param {Entry} entry */
export function authorOf(entry) {
  const [user, ...program] = entry.author.split("  ");
  return [tag("strong", user), program.length > 0 && tag("span.muted", ` ${program.join(" ")}`),
    entry.action && [" ", badge("leader", entry.action)], entry.undoneBy && [" ", badge("failed", "undone")]];
}

/** @param {Command} command */
export const revisionsOf = ({first, revision}) =>
  first === revision ? `Revision ${revision}` : `Revisions ${first}–${revision}`;

/**
 * @param {Entry} entry
 * @param {Content} more stands for the changes that are not named
 */
const changeList = (entry, more) => tag("ul.changes", entry.changes.map(change =>
  tag("li", tag(`span.kind.${change.kind}`, change.kind), tag("span.mono", visible(change.text), erasedMark(change)))),
entry.count > entry.changes.length && tag("li.muted", more));

/**
 * @param {Entry} entry
 * @param {Content} content
 * @param {Content} aside
 */
const item = (entry, content, aside) => tag("li", element("time.muted", {title: moment(entry.time)}, clock(entry.time)),
  tag("div", tag("p", authorOf(entry)), entry.message && tag("p.message", entry.message), content), aside);

/**
 * @param {Entry} entry
 * @param {Key | undefined} path
 */
function revisionItem(entry, path) {
  const more = `and ${entry.isCut ? "over " : ""}${counted(entry.count - entry.changes.length, "more change")}`;
  return identified(entry.revision,
    item(entry, changeList(entry, more), link("diff", diffOf(entry, path), `Revision ${entry.revision}`)));
}

/**
 * Colours the verbs of "deleted /app/f" or "created 2 files, modified 1 file in /app/".
 * @param {Command} command
 */
export function summaryOf({summary, count}) {
  const end = count === 1 ? summary.indexOf(" ") + 1 : summary.indexOf(" in ") + " in ".length;
  return [summary.slice(0, end).split(/(\w+ed)\b/)
    .map((part, index) => index % 2 ? tag(`span.verb.${part}`, part) : part),
    tag("span.mono", visible(summary.slice(end)))];
}

/** @param {Command} command */
function commandItem(command) {
  const params = {command: String(command.revision), path: command.path || undefined};
  const erased = command.changes.filter(change => change.isErased), isErased = erased.length > 0;
  const summary = tag("summary", summaryOf(command), erasedMark(erased.find(c => c.pin) || {isErased}),
    command.isPartial && tag("span.muted", " (one part of a long run)"));
  const details = tag("details.expandable", summary,
    undoCommand(command) || tag("p", link("diff", params, "Show the whole command, and its undo")),
    command.count > 1 && changeList(command, link("diff", params, `All ${number(command.count)} changes`)));
  // A command that is still running keeps its first revision.
  return identified(command.first, item(command, details, link("diff", params, revisionsOf(command))));
}

/**
 * @template {Entry} Item
 * @param {Item[]} entries
 * @param {(entry: Item) => Element} itemOf
 */
function timeline(entries, itemOf) {
  return [...new Set(entries.map(entry => day(entry.time)))].map(date => {
    const some = entries.filter(entry => day(entry.time) === date);
    return identified(date, card(date, new Date(some[0].time).toLocaleDateString("en-US", {weekday: "long"}),
      tag("ol.timeline", some.map(itemOf))));
  });
}

/**
 * @param {Key | undefined} path
 * @param {Context} context
 */
async function load(path, context) {
  const params = {...context.params, path};
  if (context.params.each) {
    const revisions = await request("log", params, context);
    return {log: revisions, cards: timeline(revisions.entries, entry => revisionItem(entry, path))};
  }
  const commands = await request("commands", params, context);
  return {log: commands, cards: timeline(commands.entries, commandItem)};
}

/** @param {Params} params */
const hasFilter = params => Object.keys(params).some(name => name !== "each");

/** @type {View} */
export const history = {
  title: "History",
  controls: params => [tag("h1", "History"),
    form("history", params, [["path", "Path", "all paths"], ["author", "Author", "user, host or program"],
      ["since", "Since", "an hour ago"], ["until", "Until", "now"]], "Filter",
    keptParameter("each", params),
    hasFilter(params) && buttonLink("history", {each: params.each}, "Clear"),
    buttonLink("history", {...params, after: undefined, was: undefined, each: params.each ? undefined : "1"},
      params.each ? "Show commands" : "Show revisions"),
    buttonLink("diff", {path: params.path, from: params.since, to: params.until}, "Compare two points"))],
  async content(context) {
    // On an older page, "was" is the name that the path had before a rename.
    const {params} = context, path = params.was || params.path;
    const {log, cards} = await load(path, context), {entries, next, floor, omitted} = log;
    const older = next && {...params, after: String(next.revision), was: next.path === path ? params.was : next.path};
    return [
      remarks(log), cards,
      !entries.length && (log.isUnknown ? unknownPath()
        : next ? state("Nothing matches so far", `The search has reached revision ${next.revision}.`)
          : hasFilter(params) ? state("No change matches")
            : state(floor ? "The history has no change" : "Nothing has changed yet", "Each save appears here.")),
      omitted && tag("p.note", `This follows a rename, and omits what was at this path until revision ${omitted}. `,
        link("diff", {path, from: String(omitted - 1)}, "Compare with that.")),
      floor && tag("p.note", `The history begins with revision ${floor.revision}`,
        floor.time && ` of ${moment(floor.time)}`, "; earlier changes were compacted."),
      pager(params.after && buttonLink("history", {...params, after: undefined, was: undefined}, "Newest"),
        older && buttonLink("history", {...older, was: older.was || undefined}, "Older")),
    ];
  },
};
