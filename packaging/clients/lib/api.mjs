// The class Client. kvd.d.mts describes each method.

import {
  amount, checkDefined, checkedRevision, flag, jsonText, keyBytes, milliseconds, only, prefixBytes, putCondition,
  putQuery, readOptions, ttlOf, valueBytes,
} from "./arguments.mjs";
import { RETURNED, abortable, onAbort } from "./cancellation.mjs";
import { resultOf } from "./documents.mjs";
import { KvdError, unlessConditionFails } from "./errors.mjs";
import { Gatherer } from "./gathering.mjs";
import { Holder } from "./leases.mjs";
import { checkedKey, getTogether } from "./reads.mjs";
import { Nodes } from "./routing.mjs";
import { readPage, scanRecords } from "./scans.mjs";
import { Watch } from "./watches.mjs";
import { applyBatch, put, replaceValue, setExpiry, write } from "./writes.mjs";

/**
 * @typedef {import("../kvd.mjs").Client} DeclaredClient
 * @typedef {import("../kvd.mjs").Value} Value
 * @typedef {import("../kvd.mjs").Abortable} Abortable
 * @typedef {import("../kvd.mjs").ReadOptions} ReadOptions
 * @typedef {import("../kvd.mjs").PutOptions} PutOptions
 * @typedef {import("../kvd.mjs").LeaseOptions} LeaseOptions
 * @typedef {import("../kvd.mjs").ConditionalPutOptions} ConditionalPutOptions
 * @typedef {import("../kvd.mjs").Operation} Operation
 */

const KEYS_PER_GET = 1000;

/** @implements {DeclaredClient} */
export class Client {
  #nodes;
  /** @type {Record<string, Gatherer>} One for each consistency of reads. */
  #gatherers = {};

  /** @param {string | string[]} [urls] @param {import("../kvd.mjs").ClientOptions} options */
  constructor(urls, options = {}) {
    const { token, ca, timeoutMs = 15_000 } = only(options, "token", "ca", "timeoutMs");
    this.#nodes = new Nodes(urls, token, ca, milliseconds("timeoutMs", timeoutMs, 1));
  }

  /** @param {string} key @param {ReadOptions} options */
  async get(key, options = {}) {
    const { signal, read } = readOptions(options);
    return await (this.#gatherers[read] ??= new Gatherer(this.#nodes, read)).get(checkedKey(key), signal);
  }

  /** @param {string} key @param {ReadOptions} options */
  async getJson(key, options = {}) {
    return (await this.get(key, options))?.json() ?? null;
  }

  /** @param {readonly string[]} keys @param {ReadOptions} options */
  async getMany(keys, options = {}) {
    const { signal, read } = readOptions(options);
    if (!Array.isArray(keys)) throw new TypeError("keys must be an array");
    const wanted = keys.map(checkedKey);
    const records = [];
    for (let first = 0; first < wanted.length; first += KEYS_PER_GET) {
      records.push(...await getTogether(this.#nodes, wanted.slice(first, first + KEYS_PER_GET), read, { signal }));
    }
    return /** @type {(import("./records.mjs").KvdRecord | null)[]} */ (records);
  }

  /**
   * The declared type of the result depends on the options.
   * @param {string} key @param {Value} value @param {ConditionalPutOptions} options @returns {Promise<any>}
   */
  async put(key, value, options = {}) {
    const { signal } = only(options, "ttlMs", "lease", "keepTtl", "ifAbsent", "ifPresent", "signal");
    const query = putQuery(key, options);
    return put(this.#nodes, query, { body: valueBytes(value), headers: putCondition(options), signal });
  }

  /** @param {string} key @param {unknown} value @param {ConditionalPutOptions} options */
  async putJson(key, value, options = {}) {
    return this.put(key, jsonText(value), options);
  }

  /**
   * @param {string} key @param {string | null | undefined} revision @param {Value} value @param {PutOptions} options
   */
  async compareAndSet(key, revision, value, options = {}) {
    const { keepTtl = true, ...rest } = only(options, "ttlMs", "lease", "keepTtl", "signal");
    const query = putQuery(key, rest);
    /** @type {Record<string, string>} */
    const headers = revision ? { "If-Match": `"${checkedRevision(revision)}"` } : { "If-None-Match": "*" };
    const request = { body: valueBytes(value), headers, signal: rest.signal };
    const keeps = flag("keepTtl", keepTtl) && query.ttl === null && query.lease === null;
    if (keeps && revision) return replaceValue(this.#nodes, query.key, revision, request);
    return await put(this.#nodes, query, request) !== null;
  }

  /** @param {string} key @param {import("../kvd.mjs").ExpireOptions} options */
  async expire(key, options) {
    if (options?.ttlMs === undefined) throw new TypeError("expire needs the time as an option, as in { ttlMs: 60000 }");
    const { ttlMs, signal } = only(options, "ttlMs", "signal");
    return setExpiry(this.#nodes, keyBytes(key), ttlOf(ttlMs), signal);
  }

  /** @param {string} key @param {Abortable} options */
  async persist(key, options = {}) {
    return setExpiry(this.#nodes, keyBytes(key), null, only(options, "signal").signal);
  }

  /** @param {string} key @param {Abortable} options @returns {Promise<boolean>} */
  async delete(key, options = {}) {
    const { signal } = only(options, "signal");
    return (await write(this.#nodes, "DELETE", "keys/", { key: keyBytes(key) }, { signal })).documents[0].existed;
  }

  /** @param {string} key @param {number | bigint} by @param {import("../kvd.mjs").AddOptions} options */
  async add(key, by = 1, options = {}) {
    // Before the options, undefined is JavaScript's way to ask for the default.
    if (arguments.length === 2 && arguments[1] === undefined) throw new TypeError("the amount must not be undefined");
    const { min = null, max = null, ttlMs, signal } = only(options, "min", "max", "ttlMs", "signal");
    checkDefined(options, "ttlMs", "signal");
    const bounds = { min: min === null ? null : amount("min", min), max: max === null ? null : amount("max", max) };
    const query = { key: keyBytes(key), by: amount("by", by), ttl: ttlOf(ttlMs), ...bounds };
    const reply = await unlessConditionFails(write(this.#nodes, "POST", "add/", query, { signal }));
    return reply && resultOf(reply.documents[0]).sum;
  }

  /** @param {readonly Operation[]} operations @param {Abortable} options */
  async batch(operations, options = {}) {
    return await applyBatch(this.#nodes, operations, only(options, "signal").signal) !== null;
  }

  /** @param {readonly Operation[]} operations @param {Abortable} options */
  async execute(operations, options = {}) {
    return (await applyBatch(this.#nodes, operations, only(options, "signal").signal))?.map(resultOf) ?? null;
  }

  /** @param {string} prefix @param {import("../kvd.mjs").PageOptions} options */
  page(prefix, options = {}) {
    return readPage(this.#nodes, prefix, options);
  }

  /** @param {string} prefix @param {import("../kvd.mjs").ScanOptions} options */
  scan(prefix, options = {}) {
    return scanRecords(this.#nodes, prefix, options);
  }

  /** @param {string} prefix @param {ReadOptions} options */
  watch(prefix, options = {}) {
    return abortable(ended => this.#watch(prefix, options, ended));
  }

  /**
   * @template T
   * @param {string} key @param {(held: import("../kvd.mjs").Lock) => T | Promise<T>} work
   * @param {import("../kvd.mjs").LockOptions} options
   */
  async lock(key, work, options = {}) {
    const { waitMs = Infinity, ...rest } = only(options, "ttlMs", "waitMs", "signal");
    const holder = new Holder(this.#nodes, key, work, rest);
    return holder.during(await holder.lock(milliseconds("waitMs", waitMs, -Infinity)), async held => {
      const result = await work(held);
      if (!held.lost.aborted) return result;
      throw new KvdError("lease_gone", "the lock was lost before its work ended: another holder may have run");
    });
  }

  /**
   * @template T
   * @param {string} name @param {(lease: import("../kvd.mjs").Lease) => T | Promise<T>} work
   * @param {LeaseOptions} options
   */
  async grant(name, work, options = {}) {
    const holder = new Holder(this.#nodes, name, work, options);
    return holder.during(await holder.grant(), work);
  }

  /**
   * @template T
   * @param {string} key @param {Value} value
   * @param {(registration: import("../kvd.mjs").Registration) => T | Promise<T>} work @param {LeaseOptions} options
   */
  async register(key, value, work, options = {}) {
    const holder = new Holder(this.#nodes, key, work, options);
    return holder.during(await holder.register(valueBytes(value)), work);
  }

  /** @param {string} prefix @param {ReadOptions} options @param {AbortController} ended */
  async *#watch(prefix, options, ended) {
    const { signal, read } = readOptions(options);
    const watch = new Watch(this.#nodes, prefixBytes(prefix), read, ended.signal);
    for (;;) {
      signal?.throwIfAborted();
      const forget = onAbort(signal, () => ended.abort(signal?.reason));
      try {
        yield await watch.next().finally(forget);
      } catch (error) {
        if (error !== RETURNED) throw error;
        return;
      }
    }
  }
}
