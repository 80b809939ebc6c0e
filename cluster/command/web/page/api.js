// The requests of cluster/command/web/api.h.
import {encode, queryOf} from "./route.js";

/** After so long, a request is given up. */
export const PATIENCE_MS = 20000;
// How long a view waits for a request in the background, and how long its response counts.
const BRIEF_WAIT_MS = 700, VALID_MS = 12000;

/** Its kind is one of the server's, or "lost" if that cannot be reached, or "refused". */
export class ApiError extends Error {
  /**
   * @param {string} kind
   * @param {string} text
   */
  constructor(kind, text) {
    super(text);
    this.kind = kind;
  }
}

/**
 * @param {string} name
 * @param {Params} params
 * @param {{revealed?: Key[]}} context
 */
export function addressOfRequest(name, params, {revealed = []}) {
  const zone = encode(Intl.DateTimeFormat().resolvedOptions().timeZone || "");
  return `api/${name}?${queryOf({...params, zone})}${revealed.map(key => `&reveal=${key}`).join("")}`;
}

/**
 * @template {keyof Responses} Name
 * @param {Name} name
 * @param {Params} params
 * @param {{signal: AbortSignal, revealed?: Key[]}} context
 * @returns {Promise<Responses[Name]>}
 */
export async function request(name, params, context) {
  let response, body;
  try {
    response = await fetch(addressOfRequest(name, params, context), {signal: context.signal});
    body = response.ok ? await response.json() : null;
  } catch (error) {
    throw new ApiError("lost", "The page cannot reach “concordfs web”.");
  }
  if (!body)
    throw new ApiError(response.status === 403 ? "refused" : "failed", `The response has status ${response.status}.`);
  if (body.error)
    throw new ApiError(body.error.kind, body.error.text);
  return body;
}

/**
 * The last response to a request that is repeated in the background, so that a slow one delays no poll.
 * @template {keyof Responses} Name
 */
export class Latest {
  /** @param {Name} name */
  constructor(name) {
    this.name = name;
    /** It stays after an error, because a warning holds until a response withdraws it. */
    this.response = /** @type {Responses[Name] | null} */ (null);
    /** When the response arrived. */
    this.time = 0;
    /** The response knows all changes up to this one. */
    this.revision = 0;
    /** Of the last request, or empty. */
    this.error = "";
    this.running = /** @type {AbortController | null} */ (null);
    this.briefly = /** @type {Promise<unknown>} */ (Promise.resolve());
  }

  clear() {
    if (this.running)
      this.running.abort();
    Object.assign(this, {response: null, time: 0, revision: 0, error: "", running: null});
  }

  /** @param {number} revision the one that the response must know */
  isCurrent(revision = 0) {
    return !this.error && this.revision >= revision && Date.now() < this.time + VALID_MS;
  }

  /**
   * Starts a request if the response is not current or older than ageMs, and none runs. Waits for it briefly.
   * @param {Params} params
   * @param {number} ageMs
   * @param {number} revision one that the member already has
   */
  refresh(params, ageMs, revision = 0) {
    if (this.running || (this.isCurrent(revision) && Date.now() < this.time + ageMs))
      return this.briefly;
    const own = this.running = new AbortController(), timer = setTimeout(() => own.abort(), PATIENCE_MS);
    const done = request(this.name, params, own).then(
      response => ({response, time: Date.now(), revision, error: ""}),
      error => ({error: own.signal.aborted ? "There was no response in time." : error.message}),
    ).then(outcome => {
      clearTimeout(timer);
      if (this.running === own)
        Object.assign(this, outcome, {running: null});
    });
    this.briefly = Promise.race([done, new Promise(resolve => setTimeout(resolve, BRIEF_WAIT_MS))]);
    return this.briefly;
  }
}

/**
 * @param {Status} status
 * @param {string} name
 */
export function field(status, name) {
  const found = status.fields.find(pair => pair[0] === name);
  return found ? found[1] : null;
}
