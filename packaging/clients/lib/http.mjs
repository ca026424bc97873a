// The encoding of requests, and the reading of responses.

import { Buffer } from "node:buffer";
import * as http from "node:http";

/**
 * @typedef {Record<string, string | number | Uint8Array | null>} Query
 * @typedef {{status: number, headers: Record<string, string | undefined>, body: Uint8Array}} Response
 * @typedef {import("./columns.mjs").Entry} Entry
 * @typedef {Response & {documents: any[], entries?: Entry[]}} Reply A response that is known to be kvd's.
 * @typedef {{timeoutMs?: number, signal?: AbortSignal}} Timing
 * @typedef {Timing & RequestFields} RequestOptions
 */

/**
 * @typedef {object} RequestFields
 * @property {Record<string, string>} [headers]
 * @property {Uint8Array} [body]
 * @property {number} [waitMs]
 * @property {number} [lines] So many documents has the answer to anything but a GET. The default is 1.
 * @property {(late: Reply) => Promise<unknown>} [undo] Gets a success that arrives after the signal was aborted.
 * @property {number} [deadline] A time of `performance.now`, if the timeout has begun earlier.
 * @property {readonly string[]} [keys] The keys of a get, which its columns leave out.
 * @property {boolean} [isGathered] It then has one short attempt, and each key has its own failure.
 * @property {boolean} [isDetached] Whether the process may end meanwhile.
 */

/** How a query has each byte. */
const ESCAPED = Array.from({ length: 256 }, (_, byte) =>
  /[\w./-]/.test(String.fromCharCode(byte)) ? String.fromCharCode(byte) : `%${byte.toString(16).padStart(2, "0")}`);

/**
 * @param {http.ClientRequest} request @param {() => void} onPart Is called while more of the body is to come.
 * @returns {Promise<Response>}
 */
export function responseTo(request, onPart) {
  return new Promise((resolve, reject) => {
    request.on("error", reject).on("upgrade", (response, socket) => {
      socket.destroy();
      resolve(responseOf(response, []));
    }).on("response", response => {
      /** @type {Uint8Array[]} */
      const parts = [];
      response.on("error", reject).on("data", part => {
        parts.push(part);
        if (!response.complete) onPart();
      });
      response.on("end", () => resolve(responseOf(response, parts)));
    });
  });
}

/** @param {http.IncomingMessage} message @param {Uint8Array[]} parts @returns {Response} */
function responseOf(message, parts) {
  // Only Set-Cookie is an array, and the client does not read it.
  const headers = /** @type {Response["headers"]} */ (message.headers);
  const body = new Uint8Array(parts.length === 1 ? parts[0] : Buffer.concat(parts));
  return { status: message.statusCode ?? 0, headers, body };
}

/** @param {string} method @param {string} path */
export function isWrite(method, path) {
  return method !== "GET" && !["get", "changes"].includes(path);
}

/**
 * Each parameter ends with an ampersand.
 * @param {Query} query
 */
export function encode(query) {
  let text = "";
  for (const name in query) {
    const value = query[name];
    if (value === null) continue;
    text += `${name}=`;
    if (typeof value !== "object") text += encodeURIComponent(value);
    else for (const byte of value) text += ESCAPED[byte];
    text += "&";
  }
  return text;
}

/** @param {number} ms */
export function duration(ms) {
  return `${Math.ceil(ms)}ms`;
}
