// Puts, changes of an expiry, and batches.

import { encodeOperation, valueBytes } from "./arguments.mjs";
import { revisionOf } from "./documents.mjs";
import { KvdError, hasCode, unlessConditionFails } from "./errors.mjs";
import { get } from "./reads.mjs";

/**
 * @typedef {import("./http.mjs").Query} Query
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

/**
 * @param {Nodes} nodes @param {string} method @param {string} path @param {Query} query
 * @param {RequestOptions} options
 */
export function write(nodes, method, path, query, options) {
  const headers = { ...options.headers, "Idempotency-Key": nodes.ids.next(nodes.timeoutMs) };
  return nodes.queued(method, path, query, { ...options, headers });
}

/**
 * Resolves to the new revision, or to null if the condition in the headers fails.
 * @param {Nodes} nodes @param {Query} query @param {RequestOptions} options
 */
export async function put(nodes, query, options) {
  const written = write(nodes, "PUT", "keys/", query, options);
  const reply = await (options.headers ? unlessConditionFails(written) : written);
  return reply && revisionOf(reply);
}

/**
 * A compare-and-set that keeps the expiry. Below feature level 8, it reads the expiry, and writes it again.
 * @param {Nodes} nodes @param {Uint8Array} key @param {string} revision @param {RequestOptions} options
 */
export async function replaceValue(nodes, key, revision, options) {
  try {
    return await put(nodes, { key, keep_ttl: "true" }, options) !== null;
  } catch (refusal) {
    if (!hasCode(refusal, "invalid_request")) throw refusal;
    const record = await get(nodes.queued, key, { signal: options.signal });
    if (record?.revision === revision) {
      // It may be a lock, and to write a lock with its lease would evict the holder.
      if (record.lease !== null) throw refusal;
      if (await put(nodes, { key, expires_at: record.expiresAt?.toISOString() ?? null }, options) !== null) return true;
    }
    // An earlier attempt may have changed the revision, if the level has just risen.
    if (refusal.outcome === "unknown") throw refusal;
    return false;
  }
}

/** @param {Nodes} nodes @param {Uint8Array} key @param {string | null} ttl @param {AbortSignal} [signal] */
export async function setExpiry(nodes, key, ttl, signal) {
  try {
    await write(nodes, ttl === null ? "DELETE" : "PUT", "expiry/", { key, ttl }, { signal });
    return true;
  } catch (error) {
    if (hasCode(error, "not_found")) return false;
    if (!hasCode(error, "invalid_request") || error.status !== 404) throw error;
    const message = "the node cannot change an expiry: upgrade all nodes to 0.8.0, and make the upgrade final";
    throw new KvdError(error.code, message, error.status, error.outcome);
  }
}

/**
 * Resolves to a document for each operation, or to null if a condition or a bound has failed.
 * @param {Nodes} nodes @param {readonly import("../kvd.mjs").Operation[]} operations @param {AbortSignal} [signal]
 */
export async function applyBatch(nodes, operations, signal) {
  const encoded = [operations].flat().map(encodeOperation);
  const request = { body: valueBytes(JSON.stringify(encoded)), signal, lines: encoded.length };
  try {
    return (await write(nodes, "POST", "batch", {}, request)).documents;
  } catch (error) {
    if (hasCode(error, "condition_failed", "not_found")) return null;
    throw error;
  }
}
