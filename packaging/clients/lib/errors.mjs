// Errors, and what they say about a request.

/** @typedef {import("./http.mjs").Reply} Reply */

/** After these statuses, another node or a later attempt may succeed. 0 stands for no response. */
export const TRANSIENT = [0, 429, 502, 503, 504];
/** Hexadecimal digits that may be a secret in the wrong place. Those within a longer name, as in user/HASH, are not. */
const SECRET = /(?<![\w/.{}-])(?=\d*[a-f])([0-9a-f]{4})[0-9a-f]{28,}/gi;
export const PORTS = "A URL needs the port of the HTTP API, usually 7402. "
  + "For port 7400, pass the connection string instead";

export class KvdError extends Error {
  /**
   * @param {string} code @param {string} message @param {number} status
   * @param {"not_applied" | "unknown" | null} outcome
   */
  constructor(code, message, status = 0, outcome = null) {
    super(`${code}: ${String(message).replace(SECRET, "$1***")}`);
    this.name = "KvdError";
    this.code = code;
    this.status = status;
    this.outcome = outcome;
  }
}

/**
 * Returns null unless the document is one of kvd's errors.
 * @param {any} document @param {number} status
 */
export function failureOf(document, status) {
  if (document?.schema !== "kvd.error/1" || status < 400 || !("outcome" in document)) return null;
  if (typeof document.error !== "string" || typeof document.message !== "string") return null;
  // The advice for other failures is about retries, which the client has made already.
  const advice = [400, 401, 403, 413].includes(status) && document.advice ? `: ${document.advice}` : "";
  return new KvdError(document.error, document.message + advice, status, document.outcome);
}

/**
 * Whether the request has failed for good. A proxy's page says nothing about that.
 * @param {unknown} error
 */
export function isRefusal(error) {
  return !(error instanceof KvdError) || (!TRANSIENT.includes(error.status) && error.code !== "http_error");
}

/** @param {unknown} error */
export function isConflict(error) {
  return isRefusal(error) && hasStatus(error, [409, 412]);
}

/** @param {unknown} error @param {number[]} statuses */
export function hasStatus(error, statuses) {
  return error instanceof KvdError && statuses.includes(error.status);
}

/** @param {unknown} error @param {...string} codes @returns {error is KvdError} */
export function hasCode(error, ...codes) {
  return error instanceof KvdError && codes.includes(error.code);
}

/** @param {Promise<Reply>} write */
export async function unlessConditionFails(write) {
  try {
    return await write;
  } catch (error) {
    if (hasCode(error, "condition_failed")) return null;
    throw error;
  }
}
