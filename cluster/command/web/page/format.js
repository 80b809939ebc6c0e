// Numbers and times as text. Times are local, and in a form that commands accept.

/** @param {number} value */
export const number = value => value.toLocaleString("en-US");

/**
 * @param {number} count
 * @param {string} noun
 */
export const counted = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** @param {number} count */
export function bytes(count) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(count, 1)) / 10));
  const value = count / 1024 ** power;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${units[power]}`;
}

/** @param {number} ms */
export function duration(ms) {
  /** @type {[number, string][]} */
  const units = [[86400000, "d"], [3600000, "h"], [60000, "min"], [1000, "s"]];
  const unit = units.find(([size]) => ms >= 2 * size);
  if (unit)
    return `${Math.floor(ms / unit[0])} ${unit[1]}`;
  return `${ms < 10 ? Number(ms.toPrecision(2)) : Math.round(ms)} ms`;
}

/** @param {number} time */
const local = time => new Date(time - new Date(time).getTimezoneOffset() * 60000).toISOString();

/** @param {number} time */
export const day = time => local(time).slice(0, 10);

/** @param {number} time */
export const clock = time => local(time).slice(11, 19);

/** @param {number} time */
function zone(time) {
  const east = -new Date(time).getTimezoneOffset(), minutes = Math.abs(east);
  return `${east < 0 ? "-" : "+"}${String(Math.floor(minutes / 60) * 100 + minutes % 60).padStart(4, "0")}`;
}

/**
 * As “concordfs log” prints it, so that a command takes it for the end of that second.
 * @param {number | null} time
 */
export const moment = time => time === null ? "" : `${day(time)} ${clock(time)} ${zone(time)}`;

/** @param {string} text */
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (/[.?]$/.test(text) ? "" : ".");

/**
 * Spells out a carriage return, and the characters that would reorder the text around them.
 * @param {string} text
 */
export const visible = text => text.replace(/[\r\u202a-\u202e\u2066-\u2069]/g,
  character => character === "\r" ? "\\r" : `\\u${character.charCodeAt(0).toString(16)}`);
