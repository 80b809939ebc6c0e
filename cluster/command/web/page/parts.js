// Elements that several views use. main.js handles their data-action and their forms.
import {element, identified, tag} from "./dom.js";
import {clock, sentence} from "./format.js";
import {address, decode} from "./route.js";

/**
 * @param {string} view
 * @param {Params} params
 * @param {Content[]} content
 */
export const link = (view, params, ...content) => element("a", {href: address(view, params)}, content);

/**
 * @param {string} view
 * @param {Params} params
 * @param {string} text
 */
export const buttonLink = (view, params, text) => element("a.button", {href: address(view, params)}, text);

/**
 * @param {string} kind a class of style.css
 * @param {string} text
 */
export const badge = (kind, text = kind) => tag(`span.badge.${kind}`, text);

/**
 * @param {Content} title
 * @param {Content} aside
 * @param {Content[]} content
 */
export const card = (title, aside, ...content) =>
  element("section.card", {tabindex: -1},
    tag("div.heading", tag("h2", title), aside && tag("div.aside", aside)), content);

/**
 * A notice that takes the place of content, as for an empty folder or an error.
 * @param {string} title
 * @param {Content[]} content
 */
export const state = (title, ...content) => tag("div.state", tag("h2", title), content.map(item => tag("div", item)));

export const loading = () => element("div.state.loading", {role: "status"}, "Loading…");

/**
 * Takes the place of "Healthy" while the page cannot tell.
 * @param {Content[]} content
 */
export const unknown = (...content) => tag("p.unknown", content);

/**
 * Marks content that could not be updated.
 * @param {number} time of that content
 * @param {string} cause
 */
export const outdated = (time, cause) =>
  tag("p.outdated", tag("strong", `This is from ${clock(time)}, and may be out of date.`), ` ${sentence(cause)}`);

/**
 * A shell command, with a button that copies it.
 * @param {string} text
 */
export const command = text => identified(text, tag("div.command", tag("code", text),
  element("button", {"data-action": "copy", "aria-label": "Copy the command"}, "Copy")));

/** @param {Restore[]} commands */
export const restoreCommands = commands => commands.map(({text, path, isDryRun, deletes}) => [
  tag("p.muted", deletes ? "To delete " : "To make ", tag("span.mono", decode(path)),
    deletes ? ", which did not exist then, even if it is locked" : " what it was, which also undoes its later changes",
    isDryRun ? ". This lists what that would do; then run it without --dry-run:" : ":"),
  command(text)]);

/**
 * @param {string} summary
 * @param {Restore[]} commands
 */
export const foldedCommands = (summary, commands) =>
  commands.length > 0 && tag("details.restore", tag("summary", summary), restoreCommands(commands));

/** @param {number} revision */
export const undoneNote = revision => tag("p.muted", "Its rollout was undone by ",
  link("diff", {revision: String(revision)}, `revision ${revision}`), ".");

/**
 * @param {Key} path
 * @param {number} first the revision with which the command begins
 */
const erasedNote = (path, first) => tag("p.muted",
  "This cannot be undone, because the history no longer has the old content. ",
  path.endsWith("/")
    ? ["To get other files back, open ", link("files", {path, at: String(first - 1)}, "the folder as it was"),
      ", and use “Restore this state”. That skips files without content, but also reverts later changes."]
    : ["If ", link("files", {path, at: String(first - 1)}, "the file"),
      " has a version with content, open that, and use “Restore this state”."]);

/**
 * Offers the undo of a command, or says why there is none. Returns null if neither applies.
 * @param {Command} entry
 */
export function undoCommand({undo, undoneBy, erasedIn, first}) {
  if (undoneBy)
    return undoneNote(undoneBy);
  if (erasedIn)
    return erasedNote(erasedIn, first);
  return undo && [
    tag("p.muted", "To undo this, run the command on the member. It keeps what others have changed since:"),
    command(undo)];
}

/** @param {{isErased: boolean, pin?: string}} version */
export const erasedMark = ({isErased, pin}) => isErased && [" ", badge("absent", pin ? `in pin ${pin}` : "erased")];

/** @param {string} pin */
export const pinnedNotice = pin =>
  tag("div.withheld", `The history no longer has this content, but the pin ${pin} still shows it.`);

/** @param {Remarks} response */
export const remarks = ({warning}) => warning && tag("p.note", sentence(warning));

export const unknownPath = () => state("There is no such path, now or in the history",
  "Enter a key such as /app/port, or a path in the mount of this member.");

/**
 * Replaces the content of a private file. Its button requests the content.
 * @param {Key} key
 */
export const reveal = key => tag("div.withheld", "This file is not world-readable.",
  element("button", {"data-action": "reveal", "data-key": key}, "Show the content"));

/**
 * @param {string[]} columns titles, each followed by classes of style.css, as in "Size.number". Narrow screens hide
 *   ".wider" columns first, and then ".wide" ones
 * @param {Content[][]} rows the text of its first cell identifies a row across updates
 */
export function table(columns, rows) {
  const classes = columns.map(column => column.replace(/^[^.]*/, ""));
  const lines = rows.map(row => row.map((cell, i) => tag(`td${classes[i]}`, cell)));
  return tag("table",
    tag("thead", tag("tr",
      columns.map((column, i) => element(`th${classes[i]}`, {scope: "col"}, column.split(".")[0])))),
    tag("tbody", lines.map(cells => identified(cells[0].textContent, tag("tr", cells)))));
}

/**
 * The links to other pages of a list, or nothing if there are none.
 * @param {Content[]} content
 */
export const pager = (...content) => content.some(Boolean) && element("nav.pager", {"aria-label": "Pages"}, content);

/**
 * A form whose fields become the parameters of view.
 * @param {string} view
 * @param {Params} params
 * @param {[string, string, string][]} fields name, label and example
 * @param {string} action the text of its button
 * @param {Content[]} more
 */
export function form(view, params, fields, action, ...more) {
  return element("form", {"data-view": view},
    fields.map(([name, label, placeholder]) => tag(`label.${name}`, label, element("input", {
      name, placeholder, "value": decode(params[name]), "data-key": params[name],
      "autocomplete": "off", "autocapitalize": "off", "spellcheck": "false",
    }))),
    tag("button.primary", action), more);
}

/**
 * Lets a form keep a parameter for which it has no field.
 * @param {string} name
 * @param {Params} params
 */
export const keptParameter = (name, params) =>
  params[name] && identified(name, element("input", {"type": "hidden", name, "data-key": params[name]}));

/** @param {Remedy[]} all */
export const remedies = all => all.map(({purpose, command: text}) =>
  [tag("p", `${purpose[0].toUpperCase()}${purpose.slice(1)}:`), command(text)]);
