// The view "History": a timeline of changes.
import {request} from "./api.js";
import {identified, tag} from "./dom.js";
import {clock, counted, day, moment, visible} from "./format.js";
import {badge, buttonLink, card, form, link, pager, state} from "./parts.js";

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
    entry.action && [" ", badge("leader", entry.action)]];
}

/**
 * @param {Entry} entry
 * @param {Key | undefined} path
 */
function item(entry, path) {
  const others = entry.count - entry.changes.length;
  return tag("li", tag("time.muted", clock(entry.time)),
    tag("div", tag("p", authorOf(entry)), entry.message && tag("p.message", entry.message),
      tag("ul.changes", entry.changes.map(change => tag("li", tag(`span.kind.${change.kind}`, change.kind),
        tag("span.mono", visible(change.text)))),
      others > 0 && tag("li.muted", `and ${entry.isCut ? "over " : ""}${counted(others, "more change")}`))),
    link("diff", diffOf(entry, path), `Revision ${entry.revision}`));
}

/**
 * @param {Entry[]} entries
 * @param {Key | undefined} path
 */
function timeline(entries, path) {
  return [...new Set(entries.map(entry => day(entry.time)))].map(date => {
    const some = entries.filter(entry => day(entry.time) === date);
    return identified(date, card(date, new Date(some[0].time).toLocaleDateString("en-US", {weekday: "long"}),
      tag("ol.timeline", some.map(entry => identified(entry.revision, item(entry, path))))));
  });
}

/** @type {View} */
export const history = {
  title: "History",
  controls: params => [tag("h1", "History"),
    form("history", params, [["path", "Path", "all paths"], ["author", "Author", "user, host or program"],
      ["since", "Since", "such as yesterday 18:00"], ["until", "Until", "now"]], "Filter",
    Object.keys(params).length > 0 && buttonLink("history", {}, "Clear"),
    buttonLink("diff", {path: params.path, from: params.since, to: params.until}, "Compare two points"))],
  async content(context) {
    const {params} = context, path = params.was || params.path;
    const {entries, next, floor, omitted} = await request("log", {...params, path}, context);
    const older = next && {...params, after: String(next.revision), was: next.path === path ? params.was : next.path};
    const isFiltered = Object.keys(params).length > 0;
    return [
      timeline(entries, path),
      !entries.length && (next ? state("Nothing matches so far", `The search has reached ${moment(next.time)}.`)
        : isFiltered ? state("No change matches", path && !floor && "A path is a whole key, such as /app/port.")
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
