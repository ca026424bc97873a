// Reads of one key, and of many.

import { Buffer } from "node:buffer";
import { keyBytes } from "./arguments.mjs";
import { ACCEPT_COLUMNS } from "./columns.mjs";
import { entriesOf, field, revisionOf } from "./documents.mjs";
import { KEY_BYTES } from "./limits.mjs";
import { KvdRecord, dateOf, keyText } from "./records.mjs";

/**
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

const ASCII = /^[\0-\x7f]+$/;

/** @param {Nodes["request"]} send @param {Uint8Array} key @param {RequestOptions} options */
export async function get(send, key, options, read = "quorum") {
  const reply = await send("GET", "keys/", { key, read }, options);
  if (reply.status === 404) return null;
  const { "kvd-lease": lease, "kvd-achieved": achieved, "kvd-expires-at": expiry } = reply.headers;
  return new KvdRecord(keyText(key), reply.body, revisionOf(reply), lease, achieved === "nearest", dateOf(expiry));
}

/**
 * Checks the key, and returns it as its record will have it.
 * @param {string} key
 */
export function checkedKey(key) {
  return typeof key === "string" && key.length <= KEY_BYTES && ASCII.test(key) ? key : keyText(keyBytes(key));
}

/**
 * Only with `isGathered` may an entry be a KvdError.
 * @param {Nodes} nodes @param {string[]} keys From `checkedKey`. @param {string} read @param {RequestOptions} options
 */
export async function getTogether(nodes, keys, read, options) {
  const body = Buffer.from(JSON.stringify(keys.map(key => ({ key: key.isWellFormed() ? key : field(keyBytes(key)) }))));
  const request = { ...options, headers: ACCEPT_COLUMNS, body, lines: keys.length, keys };
  return entriesOf(await nodes.queued("POST", "get", { read }, request));
}
