// The view "Files": a folder or a file, now or at a point of the history.
import {addressOfRequest, ApiError, request} from "./api.js";
import {element, tag} from "./dom.js";
import {bytes, counted, moment, visible} from "./format.js";
import {authorOf, diffOf} from "./history.js";
import {
  badge, buttonLink, card, erasedMark, foldedCommands, form, link, pager, pinnedNotice, reveal, state, table,
  unknownPath,
} from "./parts.js";
import {address, decode} from "./route.js";

const VERSIONS_MAX = 10, PINS_MAX = 20, LINES_MAX = 5000;

/** @param {Params} params */
const pathOf = params => params.path === undefined ? "/" : params.path;

/**
 * Returns the path with a link for each folder. Keys need not begin with "/", so "All keys" is above that folder.
 * A pin has nothing above its own folder, so those links lead to the present.
 * @param {Files} response
 * @param {Params} params
 */
function crumbs({path, pinned}, {at}) {
  const parts = path.match(/[^/]*\/|[^/]+/g) || [];
  const linkTo = (/** @type {Key} */ above, /** @type {string} */ text) => above.startsWith(pinned || "")
    ? link("files", {path: above, at, pinned}, text)
    : element("a", {href: address("files", {path: above}), title: "Outside the pin: opens it as it is now"}, text);
  return tag("span.crumbs", linkTo("", "All keys"), parts.map((part, index) =>
    index === parts.length - 1 ? tag("span", decode(part)) : linkTo(parts.slice(0, index + 1).join(""), decode(part))));
}

/**
 * Returns one page of the names in a folder. The folder's own key can be a file too, which has an empty name.
 * @param {Files} response
 * @param {Params} params
 */
function folder({path, pinned, names = [], next}, {at, after}) {
  const rows = names.map(name => [
    [link("files", {path: name.key, at, pinned, file: name.key === path ? "1" : undefined},
      tag(name.type === "directory" ? "span.folder" : "span.file",
        decode(name.key.slice(path.length)) || "(empty name)")), erasedMark(name)],
    name.type === "file" ? bytes(name.size) : name.type !== "directory" && badge("absent", name.type),
    tag("span.mono", name.mode || "default"), name.owner || "default", moment(name.time),
  ]);
  return [
    rows.length ? table(["Name.text", "Size.number", "Mode.wide", "Owner.wide", "Modified.wide"], rows)
      : state("This folder is empty"),
    pager(after && buttonLink("files", {path, at, pinned}, "First names"),
      next && buttonLink("files", {path, at, pinned, after: next}, "More names")),
  ];
}

/**
 * @param {Attributes} attributes
 * @param {Files} response
 */
function file({key, type, size, mode, owner, time, pin}, {content = "", withheld, erasure}) {
  const lines = content.replace(/\n$/, "").split("\n");
  return [
    tag("p.legend.body", [type, bytes(size), mode && `mode ${mode}`, owner, moment(time)].filter(Boolean)
      .map(fact => tag("span", fact))),
    erasure ? (pin ? pinnedNotice(pin) : tag("div.withheld", `The content of this version was ${erasure}.`))
      : withheld === "private" ? reveal(key)
        : withheld ? tag("div.withheld", `This file is ${withheld === "large" ? "larger than 1 MiB" : "binary"}.`)
          : !content ? tag("div.withheld", "It has no content.")
            : element("div.patch", {"tabindex": 0, "role": "group", "aria-label": "Content"},
              lines.slice(0, LINES_MAX)
                .map((line, index) => tag("div", tag("span", index + 1), tag("code", visible(line))))),
    lines.length > LINES_MAX && tag("p.note", `These are the first ${LINES_MAX} of ${lines.length} lines.`),
  ];
}

/**
 * Returns the last changes of a file, and marks the version that is shown.
 * @param {Files} response
 * @param {Context} context
 */
async function versions({path, revision}, context) {
  const {entries, next} = await request("log", {path, file: "1", limit: String(VERSIONS_MAX)}, context);
  const shown = entries.find(entry => entry.revision <= revision);
  const rows = entries.map(entry => {
    const change = entry.changes.find(({kind}) => kind !== "deleted"), at = String(entry.revision);
    return [
      [change ? link("files", {path: change.key, at, file: "1"}, at) : at,
        entry === shown && [" ", badge("leader", "shown")]],
      moment(entry.time), [authorOf(entry), entry.message && ` ${entry.message}`],
      [link("diff", diffOf(entry, path), entry.changes[0].kind), change && erasedMark(change),
        change && change.key !== path && tag("span.muted", ` as ${decode(change.key)}`)],
    ];
  });
  return card("Versions", next && link("history", {path, each: "1"}, "All versions"),
    rows.length ? tag("div.stacked", table(["Revision.whole", "Time.time", "Author.text", "Change.label"], rows))
      : tag("p.note", "The history has no change of it."));
}

/** @param {Pin[]} pins */
function pinList(pins) {
  const newest = [...pins].sort((a, b) => (b.time || 0) - (a.time || 0)).slice(0, PINS_MAX);
  return pins.length > 0 && card("Pins", pins.length > PINS_MAX && `The newest ${PINS_MAX} of ${pins.length}`,
    table(["Name.text", "Folder.text", "State of.wide"], newest.map(pin =>
      [link("files", {path: pin.path, at: pin.name}, decode(pin.name)), tag("span.mono", decode(pin.path)),
        moment(pin.time)])));
}

/**
 * Returns one page of the deletions below path. The list has a limit, and unlisted counts those beyond it.
 * @param {Key} path
 * @param {Deleted} response
 * @param {Params} params
 */
function deletedList(path, {deleted, unlisted, next}, params) {
  const rows = deleted.map(({key, at, isErased, isEarlier, pin, entry}) => [
    [link("files", {path: key, at: String(at)}, tag(key.endsWith("/") ? "span.folder" : "span.file",
      decode(key.length > path.length && path.endsWith("/") && key.startsWith(path) ? key.slice(path.length) : key))),
    isEarlier && tag("span.muted", " (an earlier deletion)")],
    moment(entry.time), authorOf(entry),
    erasedMark({isErased, pin}) ||
      link("diff", {command: String(entry.revision), path: key}, entry.undoneBy ? "Show" : "Undo"),
  ]);
  return (rows.length > 0 || next || params.older) && card("Deleted", "Each name opens what was deleted",
    rows.length ? table(["Name.text", "Deleted.wide", "By.label", "Command.number"], rows)
      : tag("p.note", "Nothing was deleted in this part of the history."),
    Boolean(unlisted) && tag("p.note", `The last of these commands made ${counted(unlisted || 0, "more deletion")}. `,
      link("diff", {command: String(deleted[deleted.length - 1].entry.revision), path}, "Show all.")),
    pager(params.older && buttonLink("files", {...params, older: undefined}, "Latest deletions"),
      next && buttonLink("files", {...params, older: String(next.revision)}, "Older deletions")));
}

/**
 * @param {Key} path
 * @param {Context} context
 */
const requestDeleted = (path, context) => request("deleted", {path, after: context.params.older}, context);

/**
 * The link names the revision that is shown, so a later save does not change the download. A pin keeps its name.
 * @param {Files} response
 * @param {Context} context
 */
function download({path, pinned, revision, canDownload}, context) {
  const params = {path, file: "1", pinned, at: pinned === undefined ? String(revision) : context.params.at};
  return canDownload && element("a", {href: addressOfRequest("download", params, context), download: ""}, "Download");
}

/**
 * The view of a path that exists.
 * @param {Files} response
 * @param {Context} context
 */
async function present(response, context) {
  const {params} = context, {at} = params, {path, pinned} = response;
  return [
    card(crumbs(response, params), [at && badge("late", `as of revision ${response.revision}`),
      at && link("diff", {path, from: at, pinned}, "Compare with now"), download(response, context),
      link("history", {path}, "History")],
    response.file ? file(response.file, response) : folder(response, params),
    foldedCommands("Restore this state", response.commands)),
    response.file ? await versions(response, context)
      : [!at && deletedList(path, await requestDeleted(path, context), params), pinList(response.pins || [])],
  ];
}

/**
 * The view of a path that does not exist now, but may have been deleted or renamed.
 * @param {Key} path
 * @param {Context} context
 */
async function missing(path, context) {
  const response = await requestDeleted(path, context);
  if (response.isUnknown)
    return unknownPath();
  const {entries} = await request("log", {path, limit: "1"}, context);
  const renames = entries.flatMap(entry => entry.changes).filter(change => change.kind === "renamed");
  return [
    state("This no longer exists",
      ...renames.map(({from, key}) => tag("p", tag("span.mono", decode(from)), " was renamed to ",
        link("files", {path: key}, tag("span.mono", decode(key))), ".")),
      buttonLink("history", {path}, "Show its history")),
    deletedList(path, response, context.params),
  ];
}

/** @param {unknown} error */
const isMissing = error => error instanceof ApiError && error.kind === "missing";

/**
 * A final "/" prefers the folder, but without one it finds the file.
 * @param {Key} path
 * @param {Context} context
 */
const requestFiles = (path, context) => request("files", {...context.params, path}, context).catch(error => {
  if (!isMissing(error) || !/[^/]\/$/.test(path))
    throw error;
  return request("files", {...context.params, path: path.slice(0, -1)}, context);
});

/**
 * Parameters: "path"; "at", a revision, time or pin; "pinned", the folder in which that pin is looked up; "file", which
 * makes a path that ends with "/" a file. "after" and "older" select the pages of the names and of the deletions.
 * @type {View}
 */
export const files = {
  title: "Files",
  controls: params => [tag("h1", "Files"),
    form("files", {...params, path: pathOf(params)},
      [["path", "Path", "/"], ["at", "As of", "now, a time or a pin"]], "Open",
      params.at && buttonLink("files", {path: params.path}, "Back to now"))],
  async content(context) {
    const {params} = context, path = pathOf(params);
    try {
      return await present(await requestFiles(path, context), context);
    } catch (error) {
      if (params.at || !isMissing(error))
        throw error;
      return missing(path, context);
    }
  },
};
