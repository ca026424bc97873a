// The copy of a prefix that needs several pages. Joined pages could show half a batch.

import { Buffer } from "node:buffer";
import { valueBytes } from "./arguments.mjs";
import { sleep } from "./cancellation.mjs";
import { bytesOf, keyText } from "./documents.mjs";
import { PAUSE_MS } from "./limits.mjs";
import { KvdRecord } from "./records.mjs";

/**
 * @typedef {import("../kvd.mjs").Encoded} Encoded
 * @typedef {import("./routing.mjs").Nodes} Nodes
 * @typedef {{key: Encoded, value: Encoded | null, revision: string, expires_at: string | null, lease?: string}} Change
 */

/** It sorts behind every time. */
const NEVER = "never";
/** Half of a page. */
const [SMALL_RECORDS, SMALL_BYTES] = [5000, 2 << 20];

export class Changes {
  #nodes;
  #prefix;
  #signal;
  /** @type {Map<number, Map<string, {record: KvdRecord, expiry: string}>>} A key has a character for each byte. */
  #partitions = new Map();
  #firstExpiry = NEVER;
  #position = "";
  #hasNews = true;
  #hasMore = true;

  /** @param {Nodes} nodes @param {Uint8Array} prefix @param {AbortSignal} [signal] */
  constructor(nodes, prefix, signal) {
    this.#nodes = nodes;
    this.#prefix = prefix;
    this.#signal = signal;
  }

  /** Resolves to the next state that has existed, or to null without a change. After a failure, it can go on. */
  async read() {
    for (let isComplete = false; !isComplete;) {
      if (!this.#hasMore) await sleep(PAUSE_MS, this.#signal);
      const options = { body: valueBytes(this.#position), signal: this.#signal };
      const [news] = (await this.#nodes.request("POST", "changes", { prefix: this.#prefix }, options)).documents;
      for (const part of news.by_partition) this.#apply(part.partition, part.reset, part.changes);
      this.#expire(news.expired_through ?? "");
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
    const records = (isReset ? null : this.#partitions.get(partition)) ?? new Map();
    this.#partitions.set(partition, records);
    for (const change of changes) {
      const [key, expiry] = [bytesOf(change.key), change.expires_at ?? NEVER];
      const order = Buffer.from(key).toString("latin1");
      if (change.value === null) {
        records.delete(order);
      } else {
        const record = new KvdRecord(keyText(key), bytesOf(change.value), change.revision, change.lease);
        records.set(order, { record, expiry });
        if (expiry < this.#firstExpiry) this.#firstExpiry = expiry;
      }
    }
  }

  /** @param {string} through */
  #expire(through) {
    if (through < this.#firstExpiry) return;
    [this.#hasNews, this.#firstExpiry] = [true, NEVER];
    for (const records of this.#partitions.values()) {
      for (const [order, { expiry }] of records) {
        if (expiry <= through) records.delete(order);
        else if (expiry < this.#firstExpiry) this.#firstExpiry = expiry;
      }
    }
  }
}

/**
 * Whether one page holds them with room to spare.
 * @param {KvdRecord[]} records
 */
export function isSmall(records) {
  return records.length <= SMALL_RECORDS
    && records.reduce((sum, { key, value }) => sum + key.length + value.length, 0) <= SMALL_BYTES;
}
