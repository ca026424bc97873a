// Pages and scans. The scan of a hash tag shows one moment, because joined pages could show half a batch.

import { checkedCursor, checkedLimit, flag, only, prefixBytes, readOptions } from "./arguments.mjs";
import { PAGES, SINGLE_PAGE, Changes, withoutRoute } from "./changes.mjs";
import { ACCEPT_COLUMNS } from "./columns.mjs";
import { recordsOf } from "./documents.mjs";
import { TRANSIENT, hasStatus } from "./errors.mjs";
import { PAGE_RECORDS, SCAN_BYTES } from "./limits.mjs";

/**
 * @typedef {import("../kvd.mjs").ListOptions} ListOptions
 * @typedef {import("./records.mjs").KvdRecord} KvdRecord
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

const HASH_TAG = /^[^{]*\{[^}]+\}/;
const LIST_OPTIONS = ["start", "limit", "keysOnly", "staleOk", "signal"];

/** @param {Nodes} nodes @param {string} prefix @param {import("../kvd.mjs").ScanOptions} options */
export async function* scanRecords(nodes, prefix, options) {
  const { paged = false, ...rest } = only(options, "paged", ...LIST_OPTIONS);
  const isPaged = flag("paged", paged) || rest.keysOnly || (rest.start ?? null) !== null || rest.limit !== undefined;
  const scan = new Scan(nodes, prefix, rest, null, !isPaged && HASH_TAG.test(prefix));
  while (!scan.hasEnded) for (const record of await scan.next()) yield record;
}

/**
 * A node may end its page early, so this asks until the limit is reached.
 * @param {Nodes} nodes @param {string} prefix @param {import("../kvd.mjs").PageOptions} options
 */
export async function readPage(nodes, prefix, options) {
  const { cursor = null, limit = 1000, ...rest } = only(options, "cursor", ...LIST_OPTIONS);
  const scan = new Scan(nodes, prefix, { ...rest, limit }, checkedCursor(cursor), false);
  const parts = [];
  while (!scan.hasEnded) parts.push(await scan.next());
  return { records: parts.flat(), cursor: scan.cursor };
}

class Scan {
  hasEnded = false;
  #nodes;
  #query;
  #signal;
  #left;
  #isWhole;

  /**
   * @param {Nodes} nodes @param {string} prefix @param {ListOptions} options @param {string | null} cursor
   * @param {boolean} isWhole
   */
  constructor(nodes, prefix, { start = null, limit, keysOnly = false, ...rest }, cursor, isWhole) {
    const { signal, read } = readOptions(rest);
    const first = start === null || start === "" ? null : prefixBytes(start, "start");
    this.#query = {
      prefix: prefixBytes(prefix), start: first, keys_only: flag("keysOnly", keysOnly) ? "true" : null, read,
    };
    this.#nodes = nodes;
    this.#signal = signal;
    this.#left = limit === undefined ? null : checkedLimit(limit);
    this.#isWhole = isWhole;
    this.cursor = cursor;
  }

  /** @returns {Promise<KvdRecord[]>} */
  async next() {
    const limit = this.#isWhole ? PAGE_RECORDS : this.#left && Math.min(this.#left, PAGE_RECORDS);
    const isFirst = this.#isWhole && this.cursor === null;
    const options = { signal: this.#signal, headers: isFirst ? SINGLE_PAGE : ACCEPT_COLUMNS };
    const reply = await this.#nodes.queued("GET", "keys", { ...this.#query, limit, cursor: this.cursor }, options);
    this.cursor = reply.headers["kvd-cursor"] || null;
    const hasMore = isFirst && this.cursor !== null && reply.headers["kvd-achieved"] !== "nearest";
    const all = hasMore ? await this.#whole() : null;
    const records = all ?? recordsOf(reply);
    if (this.#left !== null) this.#left -= records.length;
    this.hasEnded = all !== null || this.cursor === null || (this.#left !== null && this.#left <= 0);
    return records;
  }

  /** Resolves to null in an outage, if the caller accepts stale records. */
  #whole() {
    return new Changes(this.#nodes, this.#query.prefix, this.#signal, SCAN_BYTES).read().catch(error => {
      if (this.#query.read === "local" && hasStatus(error, TRANSIENT)) return null;
      throw withoutRoute(error, PAGES);
    });
  }
}
