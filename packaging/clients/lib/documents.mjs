// Tells kvd's answers from those of a proxy, and decodes them.

import { Buffer } from "node:buffer";
import { PORTS, KvdError } from "./errors.mjs";
import { KvdRecord, utf8 } from "./records.mjs";

/**
 * @typedef {import("../kvd.mjs").Encoded} Encoded
 * @typedef {import("./http.mjs").Response} Response
 * @typedef {import("./http.mjs").Reply} Reply
 * @typedef {import("./http.mjs").Timing} Timing
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

/** The documents in kvd's answer to a request. Those of all other requests are "kvd.write/1". */
const SCHEMAS = new Map([
  ["GET keys", "kvd.scan/1"], ["POST get", "kvd.read/1"], ["POST changes", "kvd.changes/1"],
  ["POST leases/", "kvd.lease/1"], ["POST locks/", "kvd.lease/1"],
]);
export const DELETED = "kvd.deleted/1";
const FOREIGN = `but not an answer of kvd: check the URL, and any proxy on the way. ${PORTS}`;

/** @param {Nodes["request"]} send @param {Uint8Array} key @param {Timing} timing */
export async function get(send, key, timing, read = "quorum") {
  const reply = await send("GET", "keys/", { key, read }, timing);
  if (reply.status === 404) return null;
  const { "kvd-lease": lease, "kvd-achieved": achieved } = reply.headers;
  return new KvdRecord(keyText(key), reply.body, revisionOf(reply), lease, achieved === "nearest");
}

/**
 * Returns kvd's success, and throws kvd's failure. It throws "http_error" for any other response.
 * @param {string} route @param {RequestOptions} request @param {Response} response @returns {Reply}
 */
export function answerOf(route, request, response) {
  const { status, headers } = response;
  const documents = route === "GET keys/" && status === 200 ? [] : documentsOf(response);
  const reply = { ...response, documents };
  if (status === 200 && isSuccess(route, request, reply)) return reply;
  const known = pageHash(request.headers?.["If-None-Match"]);
  if (status === 304 && known && known === pageHash(headers.etag)) return reply;
  const [failure] = documents;
  if (status >= 400 && failure?.schema === "kvd.error/1") {
    if (route === "GET keys/" && status === 404 && failure.error === "not_found") return reply;
    // The advice for other failures is about retries, which the client has made already.
    const advice = [400, 401, 403, 413].includes(status) && failure.advice ? `: ${failure.advice}` : "";
    throw new KvdError(failure.error, failure.message + advice, status, failure.outcome);
  }
  // A proxy may replace any answer, so the status does not tell whether it has passed the request on.
  throw new KvdError("http_error", `status ${status}, ${FOREIGN}`, status, "unknown");
}

/**
 * Whether the reply has all that kvd sends with a success of this route.
 * @param {string} route @param {RequestOptions} request @param {Reply} reply
 */
function isSuccess(route, request, reply) {
  const { headers, documents } = reply;
  const mediaType = headers["content-type"]?.split(";")[0];
  if (["GET keys/", "PUT keys/", "POST locks/"].includes(route) && !revisionOf(reply)) return false;
  if (route === "GET keys/") return "kvd-achieved" in headers && mediaType === "application/octet-stream";
  if (documents.length === 0 && mediaType !== "application/x-ndjson") return false;
  if (isDifference(reply) && !request.headers?.["Kvd-Delta"]) return false;
  const schemas = [SCHEMAS.get(route) ?? "kvd.write/1", ...isDifference(reply) ? [DELETED] : []];
  if (documents.some(document => !schemas.includes(document?.schema))) return false;
  return route === "GET keys" ? pageHash(headers.etag) !== undefined : documents.length === (request.lines ?? 1);
}

/**
 * A body that is not JSON lines counts as the document null.
 * @param {Response} response
 */
function documentsOf(response) {
  try {
    return utf8.decode(response.body).split("\n").filter(Boolean).map(line => JSON.parse(line));
  } catch {
    return [null];
  }
}

/**
 * A proxy may have dropped either mark.
 * @param {Reply} reply
 */
export function isDifference({ headers }) {
  return "kvd-delta-of" in headers || (headers["content-type"] ?? "").includes("delta=true");
}

/** Returns a listing's ETag without what a compressing proxy adds, and undefined for any other tag. */
export function pageHash(etag = "") {
  return /"([0-9a-f]{32})\b/.exec(etag)?.[1];
}

/** @param {{key: Encoded, value: Encoded, revision: string, lease?: string, achieved: string}} line */
export function recordOf({ key, value, revision, lease, achieved }) {
  return new KvdRecord(keyText(bytesOf(key)), bytesOf(value), revision, lease, achieved === "nearest");
}

/**
 * In a key that is not UTF-8, each byte above 127 becomes a lone surrogate.
 * @param {Uint8Array} key
 */
export function keyText(key) {
  try {
    return utf8.decode(key);
  } catch {
    return String.fromCharCode(...Array.from(key, byte => byte < 128 ? byte : 0xdc00 + byte));
  }
}

/**
 * A compressing proxy may have added W/ before the quotes.
 * @param {Reply} reply
 */
export function revisionOf(reply) {
  return (reply.headers.etag ?? "").split('"')[1];
}

/** @param {Encoded} encoded */
export function bytesOf(encoded) {
  return new Uint8Array("utf8" in encoded ? Buffer.from(encoded.utf8) : Buffer.from(encoded.base64, "base64"));
}

/** @param {Uint8Array} data */
export function field(data) {
  return { base64: Buffer.from(data).toString("base64") };
}
