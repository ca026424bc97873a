// Watches, which keep a copy of a prefix.

import { prefixBytes } from "./arguments.mjs";
import { sleep } from "./cancellation.mjs";
import { DELETED, bytesOf, isDifference, keyText, pageHash, recordOf } from "./documents.mjs";
import { TRANSIENT, hasStatus } from "./errors.mjs";
import { POLL_MS } from "./limits.mjs";
import { KvdRecord } from "./records.mjs";
import { waitingWatches } from "./routing.mjs";

/**
 * @typedef {import("./http.mjs").Reply} Reply
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

/** Keeps a copy of a prefix. It hands out only copies of that, because a caller may change what it gets. */
export class Watch {
  #nodes;
  #query;
  #signal;
  /** @type {Map<string, KvdRecord> | null} */
  #records = null;
  #isStale = false;
  #isLarge = false;
  /** @type {string | undefined} The tag of the copy, if a node can wait for its change. */
  #etag;

  /** @param {Nodes} nodes @param {Uint8Array} prefix @param {string} read @param {AbortSignal} [signal] */
  constructor(nodes, prefix, read, signal) {
    this.#nodes = nodes;
    this.#query = { prefix, limit: 10_000, read };
    this.#signal = signal;
  }

  async next() {
    for (let hasChanged = false; !hasChanged;) {
      // A node can wait for only one page. So a larger prefix is polled.
      if (this.#isLarge) await sleep(1000, this.#signal);
      try {
        waitingWatches.add(this);
        hasChanged = await this.#poll();
      } catch (error) {
        if (this.#records === null || !hasStatus(error, TRANSIENT)) throw error;
      } finally {
        waitingWatches.delete(this);
      }
    }
    const copy = new Map();
    for (const { key, value, revision, lease, stale } of this.#records?.values() ?? []) {
      copy.set(key, new KvdRecord(key, value.slice(), revision, lease, stale));
    }
    // The property is not enumerable, so that the result still equals a plain Map.
    return /** @type {import("../kvd.mjs").Records} */ (Object.defineProperty(copy, "stale", { value: this.#isStale }));
  }

  /** Resolves to whether the copy has changed. */
  async #poll() {
    if (this.#records === null || this.#etag === undefined) return this.#replace(await this.#list());
    const headers = { "If-None-Match": this.#etag, "Kvd-Delta": "true" };
    const reply = await this.#list(null, { headers, waitMs: POLL_MS });
    if (reply.status === 304) return false;
    if (!isDifference(reply)) return this.#replace(reply);
    if (reply.headers["kvd-delta-of"] !== pageHash(this.#etag)) return this.#replace(await this.#list());
    this.#records = applyDifference(this.#records, reply.documents);
    this.#etag = reply.headers.etag;
    return reply.documents.length > 0;
  }

  /** @param {Reply} first The first page of a listing. */
  async #replace(first) {
    let all = first.documents.map(recordOf);
    for (let page = first; page.headers["kvd-cursor"];) {
      page = await this.#list(page.headers["kvd-cursor"]);
      all = all.concat(page.documents.map(recordOf));
    }
    // A node of 0.4.0 does not send the header.
    const isStale = this.#query.read === "local"
      && (first.headers["kvd-achieved"] !== "local" || all.some(record => record.stale));
    const hasChanged = isStale !== this.#isStale || all.length !== this.#records?.size
      || all.some(record => record.revision !== this.#records?.get(record.key)?.revision);
    this.#records = new Map(all.map(record => [record.key, record]));
    this.#isStale = isStale;
    this.#isLarge = first.headers["kvd-cursor"] !== undefined;
    this.#etag = isStale || this.#isLarge ? undefined : first.headers.etag;
    this.#query.read = "quorum";
    return hasChanged;
  }

  /** @param {string | null} cursor @param {RequestOptions} options */
  #list(cursor = null, options = {}) {
    return this.#nodes.request("GET", "keys", { ...this.#query, cursor }, { ...options, signal: this.#signal });
  }
}

/**
 * Changes the records, and returns them in the byte order of their keys.
 * @param {Map<string, KvdRecord>} records @param {Reply["documents"]} lines
 */
function applyDifference(records, lines) {
  let hasNewKey = false;
  for (const line of lines) {
    const key = keyText(bytesOf(line.key));
    hasNewKey ||= !records.has(key);
    if (line.schema === DELETED) records.delete(key);
    else records.set(key, recordOf(line));
  }
  if (!hasNewKey) return records;
  // Strings compare by UTF-16, so each byte needs a character of its own.
  const bytewise = (key = "") => /[^ -~]/.test(key) ? String.fromCharCode(...prefixBytes(key)) : key;
  const entries = [...records].map(entry => ({ entry, order: bytewise(entry[0]) }));
  return new Map(entries.sort((a, b) => a.order < b.order ? -1 : 1).map(({ entry }) => entry));
}
