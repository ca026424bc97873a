// The encoding of requests, and the reading of responses.

import { Buffer } from "node:buffer";
import * as http from "node:http";

/**
 * @typedef {Record<string, string | number | Uint8Array | null>} Query
 * @typedef {{status: number, headers: Record<string, string | undefined>, body: Uint8Array}} Response
 * @typedef {Response & {documents: any[]}} Reply A response that is known to be kvd's.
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
 * @property {boolean} [isDetached] Whether the process may end meanwhile.
 */

/** @param {http.ClientRequest} request @returns {Promise<Response>} */
export function responseTo(request) {
  return new Promise((resolve, reject) => {
    request.on("error", reject).on("upgrade", (response, socket) => {
      socket.destroy();
      resolve(responseOf(response, []));
    }).on("response", response => {
      /** @type {Uint8Array[]} */
      const parts = [];
      response.on("error", reject).on("data", part => parts.push(part));
      response.on("end", () => resolve(responseOf(response, parts)));
    });
  });
}

/** @param {http.IncomingMessage} message @param {Uint8Array[]} parts @returns {Response} */
function responseOf(message, parts) {
  // Only Set-Cookie is an array, and the client does not read it.
  const headers = /** @type {Response["headers"]} */ (message.headers);
  return { status: message.statusCode ?? 0, headers, body: new Uint8Array(Buffer.concat(parts)) };
}

/** @param {string} method @param {string} path */
export function isWrite(method, path) {
  return method !== "GET" && !["get", "changes"].includes(path);
}

/** @param {Query} query */
export function encode(query) {
  /** @param {number} byte */
  const escape = byte => /[\w./-]/.test(String.fromCharCode(byte))
    ? String.fromCharCode(byte) : `%${byte.toString(16).padStart(2, "0")}`;
  return Object.entries(query).filter(([, value]) => value !== null).map(([name, value]) =>
    `${name}=${Array.from(value instanceof Uint8Array ? value : Buffer.from(String(value)), escape).join("")}`,
  ).join("&");
}

/** @param {number} ms */
export function duration(ms) {
  return `${Math.ceil(ms)}ms`;
}
