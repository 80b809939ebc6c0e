// The part of "History" that shows one revision or command, or compares two points.
import {request} from "./api.js";
import {element, identified, tag} from "./dom.js";
import {counted, moment, visible} from "./format.js";
import {authorOf, revisionsOf, summaryOf} from "./history.js";
import {
  buttonLink, card, erasedMark, foldedCommands, form, link, pager, pinnedNotice, remarks, restoreCommands, reveal,
  state,
  undoCommand, undoneNote, unknownPath,
} from "./parts.js";
import {decode} from "./route.js";

/**
 * Returns a row for each line of a unified diff, with its line numbers before and after the change. The start of a
 * hunk, comments ("#") and "\ No newline" become remarks. The headers are left out, since the heading replaces them.
 * @param {string} patch
 */
function lines(patch) {
  let before = 0, after = 0, isInHunk = false;
  return patch.split("\n").map(line => {
    const sign = line.charAt(0), start = /^@@ -(\d+)\S* \+(\d+)/.exec(line);
    isInHunk = Boolean(start) || (isInHunk && /^[ +\\-]/.test(line));
    if (start)
      [before, after] = [Number(start[1]), Number(start[2])];
    if (start || sign === "#" || (isInHunk && sign === "\\"))
      return tag("div.remark", tag("span"), tag("span"), tag("code", start ? line : line.slice(2)));
    return isInHunk && tag(sign === "+" ? "div.added" : sign === "-" ? "div.removed" : "div",
      tag("span", sign !== "+" && before++), tag("span", sign !== "-" && after++), tag("code", visible(line)));
  }).filter(Boolean);
}

/**
 * @param {FileDiff} file
 * @param {Key | undefined} at a revision that has it, unless it was deleted
 * @param {boolean} hasOwnCommand whether it offers a restore of this file alone
 */
function fileCard(file, at, hasOwnCommand) {
  const pin = file.pin || file.earlierPin;
  const shown = file.patch === null || pin ? [] : lines(file.patch);
  return card([tag(`span.kind.${file.kind}`, file.kind), tag("span.mono", visible(file.text)), erasedMark(file)],
    [link("history", {path: file.key}, "History"),
      file.kind === "deleted"
        ? file.before && link("files", {path: file.key, at: String(file.before)}, "Deleted version")
        : link("files", {path: file.key, at}, "Open")],
    pin ? pinnedNotice(pin) : file.patch === null && reveal(file.key),
    shown.length > 0 && element("div.patch", {"tabindex": 0, "role": "group", "aria-label": "Diff"}, shown),
    file.isCut && tag("p.note", "This diff is cut short; “concordfs diff” prints all of it."),
    hasOwnCommand && foldedCommands("Restore only this", file.commands));
}

/**
 * The card above the files of one revision (entry), or of a comparison of two points.
 * @param {Diff} diff
 * @param {Restore[]} commands
 */
function overview({entry, from, to}, commands) {
  const restore = entry && entry.undoneBy ? undoneNote(entry.undoneBy)
    : commands.length > 0 && restoreCommands(commands);
  if (!entry)
    return card(`From revision ${from} to ${to}`, null, restore && tag("div.body", restore));
  const size = `${entry.isCut ? "over " : ""}${counted(entry.count, "change")}`;
  return card(authorOf(entry),
    [`${moment(entry.time)}, ${size}`,
      link("diff", {command: String(entry.revision)}, "The whole command", !entry.undoneBy && ", and its undo")],
    (entry.message || restore) && tag("div.body", entry.message && tag("p.message", entry.message), restore));
}

/** @param {Command} command */
const commandOverview = command => card([authorOf(command), " ", summaryOf(command)],
  `${moment(command.time)}, ${revisionsOf(command).toLowerCase()}`,
  tag("div.body", command.message && tag("p.message", command.message), undoCommand(command)));

/**
 * Parameters: "revision" for one revision, "command" for the whole command that made a revision, or "from" and "to".
 * "path" limits the files, and "after" is the key after which this page begins.
 * @type {View}
 */
export const diff = {
  title: "History",
  controls: params => params.revision || params.command
    ? tag("h1", link("history", {path: params.path}, "History"),
      params.command ? ` › Command of revision ${decode(params.command)}` : ` › Revision ${decode(params.revision)}`)
    : [tag("h1", link("history", {path: params.path}, "History"), " › Compare"),
      form("diff", params,
        [["path", "Path", "all paths"], ["from", "From", "revision, time or pin"], ["to", "To", "now"]], "Compare")],
  async content(context) {
    const {params} = context;
    const revision = params.command || params.revision;
    if (!revision && !params.from)
      return state("Choose a point to compare", "A revision (812), a time (an hour ago, monday 9am), or a pin.");
    const response = await request("diff", params, context), {files, next, command} = response;
    if (!files.length && !next)
      return [remarks(response), response.isUnknown ? unknownPath()
        : state(revision ? "This revision has changed no file here" : "There are no differences")];
    // If only one file has changed, the overview offers its restore, and its card does not repeat that.
    const isSingle = !command
      && (response.entry ? response.entry.count === 1 : files.length === 1 && !next && !params.after);
    const at = command ? String(command.revision) : revision || params.to;
    const {undoneBy} = command || response.entry || {undoneBy: null};
    return [
      remarks(response),
      command ? commandOverview(command) : overview(response, isSingle ? files[0].commands : response.commands || []),
      files.map(file => identified(file.key, fileCard(file, at, !isSingle && !undoneBy))),
      pager(params.after && buttonLink("diff", {...params, after: undefined}, "First files"),
        next && buttonLink("diff", {...params, after: next}, "More files")),
    ];
  },
};
