// The copy of a prefix that needs several pages. Joined pages could show half a batch.

import { Buffer } from "node:buffer";
import { valueBytes } from "./arguments.mjs";
import { sleep } from "./cancellation.mjs";
import { ACCEPT_COLUMNS } from "./columns.mjs";
import { bytesOf, recordOf } from "./documents.mjs";
import { TRANSIENT, KvdError, hasStatus } from "./errors.mjs";
import { PAUSE_MS } from "./limits.mjs";

/**
 * @typedef {import("../kvd.mjs").Encoded} Encoded
 * @typedef {import("./records.mjs").KvdRecord} KvdRecord
 * @typedef {import("./routing.mjs").Nodes} Nodes
 * @typedef {{key: Encoded, value: Encoded | null, revision: string, expires_at: string | null, lease?: string}} Change
 */

/** It sorts behind every time. */
const NEVER = "never";
/** Half of a page. */
const [SMALL_RECORDS, SMALL_BYTES] = [5000, 2 << 20];
/** The memory of a record beside its key and value. */
const RECORD_BYTES = 300;
/** The first of several pages would be downloaded in vain. */
export const SINGLE_PAGE = { ...ACCEPT_COLUMNS, "Kvd-Single-Page": "true" };
export const PAGES = "the option paged reads pages, which may show half a batch";

export class Changes {
  #nodes;
  #prefix;
  #signal;
  #maxBytes;
  #bytes = 0;
  /** @type {Map<number, Map<string, {record: KvdRecord, expiry: string}>>} A key has a character for each byte. */
  #partitions = new Map();
  #firstExpiry = NEVER;
  #position = "";
  #hasNews = true;
  #hasMore = true;

  /** @param {Nodes} nodes @param {Uint8Array} prefix @param {AbortSignal} [signal] */
  constructor(nodes, prefix, signal, maxBytes = Infinity) {
    this.#nodes = nodes;
    this.#prefix = prefix;
    this.#signal = signal;
    this.#maxBytes = maxBytes;
  }

  /** Resolves to the next state that has existed, or to null without a change. After a failure, it can go on. */
  async read() {
    for (let isComplete = false; !isComplete;) {
      if (!this.#hasMore) await sleep(PAUSE_MS, this.#signal);
      const options = { body: valueBytes(this.#position), signal: this.#signal };
      const [news] = (await this.#nodes.request("POST", "changes", { prefix: this.#prefix }, options)).documents;
      for (const part of news.by_partition) this.#apply(part.partition, part.reset, part.changes);
      this.#expire(news.expired_through ?? "");
      if (this.#bytes > this.#maxBytes) {
        throw new KvdError("too_large", `the records take more than ${this.#maxBytes >> 20} MiB, which is too much to `
          + `read at one moment: ${PAGES}`, 413);
      }
      [this.#position, this.#hasMore, isComplete] = [news.position, news.more, news.complete];
    }
    if (!this.#hasNews) return null;
    this.#hasNews = false;
    const entries = [...this.#partitions.values()].flatMap(records => [...records]);
    return entries.sort((a, b) => a[0] < b[0] ? -1 : 1).map(([, { record }]) => record);
  }

  /** @param {number} partition @param {boolean} isReset @param {Change[]} changes */
  #apply(partition, isReset, changes) {
    this.#hasNews = true;
    for (const entry of isReset && this.#partitions.get(partition)?.values() || []) this.#bytes -= sizeOf(entry);
    const records = (isReset ? null : this.#partitions.get(partition)) ?? new Map();
    this.#partitions.set(partition, records);
    for (const change of changes) {
      const [key, expiry] = [bytesOf(change.key), change.expires_at ?? NEVER];
      const order = Buffer.from(key).toString("latin1");
      this.#bytes -= sizeOf(records.get(order));
      if (change.value === null) {
        records.delete(order);
      } else {
        const record = recordOf(change);
        records.set(order, { record, expiry });
        this.#bytes += sizeOf({ record });
        if (expiry < this.#firstExpiry) this.#firstExpiry = expiry;
      }
    }
  }

  /** @param {string} through */
  #expire(through) {
    if (through < this.#firstExpiry) return;
    [this.#hasNews, this.#firstExpiry] = [true, NEVER];
    for (const records of this.#partitions.values()) {
      for (const [order, { record, expiry }] of records) {
        if (expiry <= through && records.delete(order)) this.#bytes -= sizeOf({ record });
        else if (expiry < this.#firstExpiry) this.#firstExpiry = expiry;
      }
    }
  }
}

/** @param {{record: KvdRecord}} [entry] */
function sizeOf(entry) {
  return entry ? RECORD_BYTES + entry.record.key.length + entry.record.value.length : 0;
}

/**
 * An old node or a proxy lacks the route, or the position is of another cluster.
 * @param {unknown} error @returns {error is KvdError}
 */
export function hasNoChanges(error) {
  return error instanceof KvdError && !hasStatus(error, TRANSIENT)
    && (error.status < 500 || error.code === "http_error");
}

/**
 * Explains the failure of a new copy, if the route is missing.
 * @param {unknown} error @param {string} otherWay
 */
export function withoutRoute(error, otherWay) {
  if (!hasNoChanges(error) || ["unauthorized", "too_large"].includes(error.code)) return error;
  return new KvdError(error.code, `records of several pages need POST /v1/changes, which got the status ${error.status}`
    + `: upgrade the nodes, or let the proxy pass that route. Otherwise, ${otherWay}`, error.status);
}

/**
 * Whether one page holds them with room to spare.
 * @param {KvdRecord[]} records
 */
export function isSmall(records) {
  return records.length <= SMALL_RECORDS
    && records.reduce((sum, { key, value }) => sum + key.length + value.length, 0) <= SMALL_BYTES;
}
