// The requests of cluster/command/web/api.h.
import {encode, queryOf} from "./route.js";

/** After so long, a request is given up. */
export const PATIENCE_MS = 20000;
// How long a view waits for a request in the background, and how long a response counts once the next one is due.
const BRIEF_WAIT_MS = 700, OVERDUE_MS = 7000;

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
  /**
   * @param {Name} name
   * @param {number} everyMs
   */
  constructor(name, everyMs) {
    this.name = name;
    this.everyMs = everyMs;
    /** It stays after an error, because a warning holds until a response withdraws it. */
    this.response = /** @type {Responses[Name] | null} */ (null);
    /** Of the last request, or empty. */
    this.error = "";
    this.dueAt = 0;
    this.running = /** @type {AbortController | null} */ (null);
  }

  clear() {
    if (this.running)
      this.running.abort();
    Object.assign(this, {response: null, error: "", dueAt: 0, running: null});
  }

  isCurrent() {
    return !this.error && Date.now() < this.dueAt + OVERDUE_MS;
  }

  /**
   * Starts a request if one is due and none runs, and waits for it briefly.
   * @param {Params} params
   */
  async refresh(params) {
    if (this.running || Date.now() < this.dueAt)
      return;
    const own = this.running = new AbortController(), timer = setTimeout(() => own.abort(), PATIENCE_MS);
    const done = request(this.name, params, own).then(
      response => ({response, error: "", dueAt: Date.now() + this.everyMs}),
      error => ({error: own.signal.aborted ? "There was no response in time." : error.message}),
    ).then(outcome => {
      clearTimeout(timer);
      if (this.running === own)
        Object.assign(this, outcome, {running: null});
    });
    await Promise.race([done, new Promise(resolve => setTimeout(resolve, BRIEF_WAIT_MS))]);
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
