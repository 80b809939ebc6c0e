// Keys, and the addresses of views: #/VIEW?NAME=VALUE&...

const ESCAPE = /%[0-9A-F]{2}/gi;
// Control characters, and those that would reorder the text around them.
const INVISIBLE = /[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;
// One percent-encoded character of UTF-8 with two, three or four bytes, or else a single byte.
const CHARACTER = /%[CD].%[89AB].|%E.(?:%[89AB].){2}|%F.(?:%[89AB].){3}|%../g;

/** @param {number} byte */
const hex = byte => byte.toString(16).padStart(2, "0");

/**
 * @param {string} text
 * @returns {Key}
 */
export function encode(text) {
  return [...new TextEncoder().encode(text)].map(byte => {
    const character = String.fromCharCode(byte);
    return /[\w/.-]/.test(character) ? character : `%${hex(byte).toUpperCase()}`;
  }).join("");
}

/**
 * Bytes that are not UTF-8 and control characters are shown as \xHH.
 * @param {Key | undefined} key
 */
export function decode(key = "") {
  const asBytes = (/** @type {Key} */ bytes) => bytes.replace(ESCAPE, byte => `\\x${byte.slice(1).toLowerCase()}`);
  return key.replace(CHARACTER, bytes => {
    try {
      return decodeURIComponent(bytes).replace(INVISIBLE, () => asBytes(bytes));
    } catch (error) {
      return asBytes(bytes);
    }
  });
}

/**
 * Accepts what a user has typed into the address bar, too.
 * @param {string} value
 */
function normalize(value) {
  return value.replace(/%[0-9A-F]{2}|[^]/giu, part => {
    if (part.length < 3)
      return encode(part);
    const byte = parseInt(part.slice(1), 16);
    return byte < 0x80 ? encode(String.fromCharCode(byte)) : part.toUpperCase();
  });
}

export function currentRoute() {
  const [, name, query] = /^#?\/?([^?]*)\??([^]*)$/.exec(location.hash) || [];
  /** @type {Params} */
  const params = {};
  for (const [, key, value] of query.matchAll(/(?:^|&)([a-z]+)=([^&]*)/g))
    params[key] = normalize(value);
  return {name: name || "cluster", params};
}

/** @param {Params} params */
export function queryOf(params) {
  return Object.entries(params).filter(([, value]) => value !== undefined).map(pair => pair.join("=")).join("&");
}

/**
 * @param {string} view
 * @param {Params} params
 */
export function address(view, params = {}) {
  const query = queryOf(params);
  return `#/${view}${query && "?"}${query}`;
}
