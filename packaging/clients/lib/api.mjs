// The class Client. kvd.d.mts describes each method.

import {
  amount, checkDefined, checkedLease, checkedRevision, encodeOperation, invalid, keyBytes, milliseconds, only,
  prefixBytes, readOptions, ttlOf, valueBytes,
} from "./arguments.mjs";
import { RETURNED, abortable, onAbort } from "./cancellation.mjs";
import { field, get, recordOf, revisionOf } from "./documents.mjs";
import { KvdError, unlessConditionFails } from "./errors.mjs";
import { Holder } from "./leases.mjs";
import { Nodes } from "./routing.mjs";
import { scanRecords } from "./scans.mjs";
import { Watch } from "./watches.mjs";

/**
 * @typedef {import("../kvd.mjs").Client} DeclaredClient
 * @typedef {import("../kvd.mjs").Value} Value
 * @typedef {import("../kvd.mjs").Abortable} Abortable
 * @typedef {import("../kvd.mjs").ReadOptions} ReadOptions
 * @typedef {import("../kvd.mjs").PutOptions} PutOptions
 * @typedef {import("../kvd.mjs").LeaseOptions} LeaseOptions
 * @typedef {import("./http.mjs").Query} Query
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 */

const KEYS_PER_GET = 1000;

/** @implements {DeclaredClient} */
export class Client {
  #nodes;

  /** @param {string | string[]} [urls] @param {import("../kvd.mjs").ClientOptions} options */
  constructor(urls, options = {}) {
    const { token, ca, timeoutMs = 15_000 } = only(options, "token", "ca", "timeoutMs");
    this.#nodes = new Nodes(urls, token, ca, milliseconds("timeoutMs", timeoutMs, 1));
  }

  /** @param {string} key @param {ReadOptions} options */
  async get(key, options = {}) {
    const { signal, read } = readOptions(options);
    return get(this.#nodes.queued, keyBytes(key), { signal }, read);
  }

  /** @param {readonly string[]} keys @param {ReadOptions} options */
  async getMany(keys, options = {}) {
    const { signal, read } = readOptions(options);
    if (!Array.isArray(keys)) throw new TypeError("keys must be an array");
    const wanted = keys.map(key => ({ key: field(keyBytes(key)) }));
    const records = [];
    for (let first = 0; first < wanted.length; first += KEYS_PER_GET) {
      const part = wanted.slice(first, first + KEYS_PER_GET);
      const body = valueBytes(JSON.stringify(part));
      const reply = await this.#nodes.queued("POST", "get", { read }, { body, signal, lines: part.length });
      records.push(...reply.documents.map(line => line.found ? recordOf(line) : null));
    }
    return records;
  }

  /** @param {string} key @param {Value} value @param {PutOptions} options */
  async put(key, value, options = {}) {
    return revisionOf(await this.#put(key, value, options));
  }

  /**
   * @param {string} key @param {string | null | undefined} revision @param {Value} value @param {PutOptions} options
   */
  async compareAndSet(key, revision, value, options = {}) {
    /** @type {Record<string, string>} */
    const condition = revision ? { "If-Match": `"${checkedRevision(revision)}"` } : { "If-None-Match": "*" };
    return await unlessConditionFails(this.#put(key, value, options, condition)) !== null;
  }

  /** @param {string} key @param {Abortable} options @returns {Promise<boolean>} */
  async delete(key, options = {}) {
    const { signal } = only(options, "signal");
    return (await this.#write("DELETE", "keys/", { key: keyBytes(key) }, { signal })).documents[0].existed;
  }

  /** @param {string} key @param {number | bigint} by @param {import("../kvd.mjs").AddOptions} options */
  async add(key, by = 1, options = {}) {
    // Before the options, undefined is JavaScript's way to ask for the default.
    if (arguments.length === 2 && arguments[1] === undefined) throw new TypeError("the amount must not be undefined");
    const { min = null, max = null, ttlMs, signal } = only(options, "min", "max", "ttlMs", "signal");
    checkDefined(options, "ttlMs", "signal");
    const bounds = { min: min === null ? null : amount("min", min), max: max === null ? null : amount("max", max) };
    const query = { key: keyBytes(key), by: amount("by", by), ttl: ttlOf(ttlMs), ...bounds };
    const reply = await unlessConditionFails(this.#write("POST", "add/", query, { signal }));
    if (reply === null) return null;
    const [{ sum }] = reply.documents;
    return Number.isSafeInteger(Number(sum)) ? Number(sum) : BigInt(sum);
  }

  /** @param {readonly import("../kvd.mjs").Operation[]} operations @param {Abortable} options */
  async batch(operations, options = {}) {
    const { signal } = only(options, "signal");
    const encoded = [operations].flat().map(encodeOperation);
    const request = { body: valueBytes(JSON.stringify(encoded)), signal, lines: encoded.length };
    return await unlessConditionFails(this.#write("POST", "batch", {}, request)) !== null;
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

  /** @param {string} key @param {Value} value @param {PutOptions} options @param {Record<string, string>} [headers] */
  #put(key, value, options, headers) {
    const { ttlMs, lease, signal } = only(options, "ttlMs", "lease", "signal");
    checkDefined(options, "ttlMs", "signal");
    if (ttlMs !== undefined && lease !== undefined) throw invalid("a record has a ttlMs or a lease, not both");
    const query = { key: keyBytes(key), ttl: ttlOf(ttlMs), lease: lease === undefined ? null : checkedLease(lease) };
    return this.#write("PUT", "keys/", query, { body: valueBytes(value), headers, signal });
  }

  /** @param {string} method @param {string} path @param {Query} query @param {RequestOptions} options */
  #write(method, path, query, options) {
    const headers = { ...options.headers, "Idempotency-Key": this.#nodes.ids.next(this.#nodes.timeoutMs) };
    return this.#nodes.queued(method, path, query, { ...options, headers });
  }
}
