// Watches, which keep a copy of a prefix.

import { prefixBytes } from "./arguments.mjs";
import { sleep } from "./cancellation.mjs";
import { SINGLE_PAGE, Changes, hasNoChanges, isSmall, withoutRoute } from "./changes.mjs";
import { DELETED, bytesOf, isDifference, pageHash, recordOf, recordsOf } from "./documents.mjs";
import { TRANSIENT, hasStatus } from "./errors.mjs";
import { PAGE_RECORDS, PAUSE_MS, POLL_MS } from "./limits.mjs";
import { KvdRecord, keyText } from "./records.mjs";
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
  /** @type {Changes | undefined} */
  #changes;
  /** @type {string | undefined} The tag of the copy, if a node can wait for its change. */
  #etag;

  /** @param {Nodes} nodes @param {Uint8Array} prefix @param {string} read @param {AbortSignal} [signal] */
  constructor(nodes, prefix, read, signal) {
    this.#nodes = nodes;
    this.#query = { prefix, limit: PAGE_RECORDS, read };
    this.#signal = signal;
  }

  async next() {
    for (let hasChanged = false; !hasChanged;) {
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
    for (const { key, value, revision, lease, stale, expiresAt } of this.#records?.values() ?? []) {
      copy.set(key, new KvdRecord(key, value.slice(), revision, lease, stale, expiresAt && new Date(expiresAt)));
    }
    // The property is not enumerable, so that the result still equals a plain Map.
    return /** @type {import("../kvd.mjs").Records} */ (Object.defineProperty(copy, "stale", { value: this.#isStale }));
  }

  /** Resolves to whether the copy has changed. */
  async #poll() {
    if (this.#changes !== undefined) {
      try {
        return await this.#follow(this.#changes);
      } catch (error) {
        if (!hasNoChanges(error)) throw error;
        this.#changes = undefined;
      }
    }
    if (this.#records !== null && this.#etag !== undefined) return this.#wait(this.#records, this.#etag);
    if (this.#records !== null && !this.#isStale) await sleep(PAUSE_MS, this.#signal);
    return this.#reload();
  }

  /** @param {Map<string, KvdRecord>} base @param {string} etag */
  async #wait(base, etag) {
    const beganMs = performance.now();
    const reply = await this.#list(null, { headers: { "If-None-Match": etag, "Kvd-Delta": "true" }, waitMs: POLL_MS });
    if (isDifference(reply)) {
      if (reply.headers["kvd-delta-of"] !== pageHash(etag)) return this.#reload();
      this.#records = applyDifference(base, reply.documents);
      this.#etag = reply.headers.etag;
      return reply.documents.length > 0;
    }
    if (pageHash(reply.headers.etag) !== pageHash(etag) || reply.headers["kvd-cursor"]) return this.#copyFrom(reply);
    // A caching proxy drops the condition, and then the node does not wait.
    await sleep(Math.max(0, beganMs + PAUSE_MS - performance.now()), this.#signal);
    return false;
  }

  async #reload() {
    return this.#copyFrom(await this.#list(null, { headers: SINGLE_PAGE }));
  }

  /** @param {Reply} first The first page of a listing. */
  async #copyFrom(first) {
    const mayBeStale = this.#query.read === "local";
    let all = recordsOf(first);
    let isStale = mayBeStale && (first.headers["kvd-achieved"] !== "local" || all.some(record => record.stale));
    this.#etag = isStale || first.headers["kvd-cursor"] ? undefined : first.headers.etag;
    if (first.headers["kvd-cursor"] && !isStale) {
      try {
        return await this.#follow(new Changes(this.#nodes, this.#query.prefix, this.#signal));
      } catch (error) {
        isStale = mayBeStale && hasStatus(error, TRANSIENT);
        if (!isStale) throw withoutRoute(error, "watch a smaller prefix");
        this.#changes = undefined;
      }
    }
    // Only a caller that accepts stale records gets several pages here, in an outage.
    for (let page = first; page.headers["kvd-cursor"];) {
      page = await this.#list(page.headers["kvd-cursor"]);
      all = all.concat(recordsOf(page));
    }
    return this.#replace(all, isStale || all.some(record => record.stale));
  }

  /** @param {Changes} changes */
  async #follow(changes) {
    this.#changes = changes;
    const all = await changes.read();
    if (all !== null && isSmall(all)) this.#changes = undefined;
    return all !== null && this.#replace(all, false);
  }

  /** @param {KvdRecord[]} all @param {boolean} isStale */
  #replace(all, isStale) {
    const hasChanged = isStale !== this.#isStale || all.length !== this.#records?.size
      || all.some(record => record.revision !== this.#records?.get(record.key)?.revision);
    this.#records = new Map(all.map(record => [record.key, record]));
    this.#isStale = isStale;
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
