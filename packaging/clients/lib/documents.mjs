// Tells kvd's answers from those of a proxy, and decodes them.

import { Buffer } from "node:buffer";
import { COLUMNS, decodeColumns } from "./columns.mjs";
import { PORTS, TRANSIENT, KvdError, failureOf } from "./errors.mjs";
import { KvdRecord, dateOf, keyText, utf8 } from "./records.mjs";

/**
 * @typedef {import("../kvd.mjs").Encoded} Encoded
 * @typedef {import("./http.mjs").Response} Response
 * @typedef {import("./http.mjs").Reply} Reply
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 */

/** The documents in kvd's answer to a request. Those of all other requests are "kvd.write/1". */
const SCHEMAS = new Map([
  ["GET keys", "kvd.scan/1"], ["POST get", "kvd.read/1"], ["POST changes", "kvd.changes/1"],
  ["POST leases/", "kvd.lease/1"], ["POST locks/", "kvd.lease/1"],
]);
const WITH_REVISION = ["GET keys/", "PUT keys/", "POST locks/"];
export const DELETED = "kvd.deleted/1";
const FOREIGN = `but not an answer of kvd: check the URL, and any proxy on the way. ${PORTS}`;

/**
 * Returns kvd's success, and throws kvd's failure. It throws "http_error" for any other response.
 * @param {string} route @param {RequestOptions} request @param {Response} response @returns {Reply}
 */
export function answerOf(route, request, response) {
  const { status, headers, body } = response;
  if (status === 200 && request.headers?.Accept === COLUMNS && mediaTypeOf(response) === COLUMNS) {
    return withColumns(request, response);
  }
  const documents = route === "GET keys/" && status === 200 ? [] : documentsOf(response);
  const reply = { status, headers, body, documents };
  if (status === 200 && isSuccess(route, request, reply)) return reply;
  const known = pageHash(request.headers?.["If-None-Match"]);
  if (status === 304 && known && known === pageHash(headers.etag)) return reply;
  const [first] = documents;
  if (route === "GET keys/" && status === 404 && first?.schema === "kvd.error/1" && first.error === "not_found") {
    return reply;
  }
  throw failureOf(first, status) ?? foreign(status);
}

/**
 * A proxy may replace any answer, so the status does not tell whether it has passed the request on.
 * @param {number} status
 */
function foreign(status) {
  return new KvdError("http_error", `status ${status}, ${FOREIGN}`, status, "unknown");
}

/**
 * The failure of one key fails the request, unless its gets were gathered.
 * @param {RequestOptions} request @param {Response} response @returns {Reply}
 */
function withColumns({ keys, isGathered }, { status, headers, body }) {
  if (!keys && !pageHash(headers.etag)) throw foreign(status);
  const entries = decodeColumns(body, keys);
  const failures = keys && !isGathered ? entries.filter(entry => entry instanceof KvdError) : [];
  if (failures.length > 0) throw failures.find(failure => !TRANSIENT.includes(failure.status)) ?? failures[0];
  return { status, headers, body, documents: [], entries };
}

/** @param {Response} response */
function mediaTypeOf({ headers: { "content-type": type = "" } }) {
  return type.includes(";") ? type.slice(0, type.indexOf(";")) : type;
}

/**
 * Whether the reply has all that kvd sends with a success of this route.
 * @param {string} route @param {RequestOptions} request @param {Reply} reply
 */
function isSuccess(route, request, reply) {
  const { headers, documents } = reply;
  const mediaType = mediaTypeOf(reply);
  if (WITH_REVISION.includes(route) && !revisionOf(reply)) return false;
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

/**
 * @param {{key: Encoded, value: Encoded | null, revision: string, lease?: string, expires_at?: string | null,
 *   achieved?: string}} line
 */
export function recordOf({ key, value, revision, lease, expires_at: expiry, achieved }) {
  const bytes = value ? bytesOf(value) : new Uint8Array();
  return new KvdRecord(keyText(bytesOf(key)), bytes, revision, lease, achieved === "nearest", dateOf(expiry));
}

/**
 * Returns what a get has found. A node before 0.8.0 sends documents instead of columns.
 * @param {Reply} reply
 */
export function entriesOf({ entries, documents }) {
  return entries ?? documents.map(line => line.found === false ? null : recordOf(line));
}

/** @param {Reply} listing */
export function recordsOf(listing) {
  return /** @type {KvdRecord[]} */ (entriesOf(listing));
}

/** @param {{revision: string | null, sum?: string, previous?: Encoded | null}} line */
export function resultOf({ revision, sum, previous }) {
  const amount = !sum ? null : Number.isSafeInteger(Number(sum)) ? Number(sum) : BigInt(sum);
  return { revision, sum: amount, previous: previous ? bytesOf(previous) : null };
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
