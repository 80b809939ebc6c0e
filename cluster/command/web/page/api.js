// The requests of cluster/command/web/api.h.
import {encode, queryOf} from "./route.js";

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
 * @param {Status} status
 * @param {string} name
 */
export function field(status, name) {
  const found = status.fields.find(pair => pair[0] === name);
  return found ? found[1] : null;
}
