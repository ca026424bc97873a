// Leases, locks and registrations.

import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { keyBytes, milliseconds, only, valueBytes } from "./arguments.mjs";
import { sleep } from "./cancellation.mjs";
import { Deadline, abortOnExpiry } from "./deadlines.mjs";
import { revisionOf } from "./documents.mjs";
import { TRANSIENT, KvdError, hasStatus, isConflict, isRefusal } from "./errors.mjs";
import { duration } from "./http.mjs";
import { DAY_MS, FIRST_POLL_MS, HURRIED_MS, LOOK_MS, POLL_MS } from "./limits.mjs";
import { get } from "./reads.mjs";
import { KvdRecord, keyText } from "./records.mjs";

/**
 * @typedef {import("../kvd.mjs").LeaseOptions} LeaseOptions
 * @typedef {import("./http.mjs").Reply} Reply
 * @typedef {import("./http.mjs").Timing} Timing
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

/** How long a request may take beyond the end of a lock's wait. */
const OVERTIME_MS = 1000;
/** How long a release usually tries. */
const RELEASE_MS = 2000;
const NOT_A_LOCK = "the key has a record that is not a lock";

/** Has a lease, which it renews in the background until its release. */
export class Holder {
  #nodes;
  #key;
  #ttlMs;
  #signal;
  /** @type {string | null} */
  #lease = null;
  #lost = new AbortController();
  #deadline = new Deadline(0);
  #renewalBeganMs = 0;

  /** @param {Nodes} nodes @param {string} name @param {unknown} work @param {LeaseOptions} options */
  constructor(nodes, name, work, options) {
    if (typeof work !== "function") throw new TypeError("the work must be a function, and comes before the options");
    const { ttlMs = 15_000, signal } = only(options, "ttlMs", "signal");
    this.#nodes = nodes;
    this.#key = keyBytes(name);
    this.#ttlMs = milliseconds("ttlMs", ttlMs, 2000, 30 * DAY_MS);
    this.#signal = signal;
    nodes.prepareFailover();
  }

  /** @template H, T @param {H} held @param {(held: H) => T | Promise<T>} work */
  async during(held, work) {
    try {
      return await work(held);
    } finally {
      await this.#release(false);
    }
  }

  async grant() {
    this.#deadline = this.#beginRenewal();
    return this.#keep("leases/", await this.#newLease({ signal: this.#signal }), Infinity);
  }

  /** @param {number} waitMs */
  async lock(waitMs) {
    const [until, signal, usualMs] = [performance.now() + waitMs, this.#signal, this.#nodes.timeoutMs];
    const timeoutAfter = (pollMs = 0) => waitMs <= 0 ? usualMs
      : Math.min(usualMs, Math.max(0, until - performance.now() - pollMs) + OVERTIME_MS - HURRIED_MS);
    const query = { key: this.#key, ttl: duration(this.#ttlMs) };
    let isUnknown = false;
    // The id keeps the place in the queue, whichever connection and node the next request takes.
    const headers = { "Kvd-Waiter": String(randomBytes(8).readBigUInt64BE()) };
    // If many waits ended together, the pool would have no room for their connections.
    for (let mostMs = FIRST_POLL_MS; ; mostMs = POLL_MS * (1 - Math.random() / 2)) {
      const pollMs = Math.max(0, Math.min(mostMs, until - performance.now()));
      try {
        this.#deadline = this.#beginRenewal();
        // After a lost response, the lock of that attempt blocks the next until its time to live ends.
        const options = { body: valueBytes(hostname()), waitMs: pollMs, timeoutMs: timeoutAfter(pollMs), signal };
        const reply = await this.#nodes.request("POST", "locks/", query, { ...options, headers, undo: this.#giveBack });
        const [{ lease, fence }] = reply.documents;
        const { check } = new KvdRecord(keyText(this.#key), options.body, revisionOf(reply));
        return { ...await this.#keep("locks/", lease, timeoutAfter()), fence: BigInt(fence), check };
      } catch (error) {
        if (!(error instanceof KvdError) || error === signal?.reason) throw error;
        isUnknown ||= error.outcome === "unknown";
        if (isUnknown) error.outcome = "unknown";
        if (error.code === "condition_failed" && error.message.includes(NOT_A_LOCK)) {
          throw new KvdError(error.code, `${NOT_A_LOCK}: use another key, or delete the record`, 412, "not_applied");
        }
        if (!(hasStatus(error, TRANSIENT) || isConflict(error)) || performance.now() >= until) throw error;
      }
    }
  }

  /** @param {Uint8Array} value */
  async register(value) {
    for (const until = performance.now() + 2 * this.#ttlMs; ; await sleep(250, this.#signal)) {
      try {
        await this.#assertRecord(value, { signal: this.#signal });
        break;
      } catch (error) {
        if (isConflict(error) && performance.now() < until) continue;
        await this.#release(true);
        throw error;
      }
    }
    /** @type {KvdError | null} */
    let problem = null;
    const timing = { timeoutMs: this.#ttlMs * 2 / 5, signal: this.#lost.signal };
    this.#repeat(async () => {
      const result = await this.#assertRecord(value, timing).then(() => null, error => error);
      if (!timing.signal.aborted) problem = result;
    });
    const isOverdue = () => !timing.signal.aborted && this.#deadline.leftMs <= 0;
    return {
      get problem() {
        if (problem !== null || !isOverdue()) return problem;
        return new KvdError("deadline_exceeded", "the registration was not renewed in time");
      },
    };
  }

  /** @param {Uint8Array} body @param {Timing} timing */
  async #assertRecord(body, timing) {
    const deadline = this.#beginRenewal();
    if (this.#lease !== null) {
      await this.#ask("PUT", "leases/", timing).catch(error => {
        if (error?.code !== "lease_gone") throw error;
        this.#lease = null;
      });
    }
    this.#lease ??= await this.#newLease(timing);
    const record = await get(this.#nodes.request, this.#key, timing);
    if (record === null) {
      await this.#ask("PUT", "keys/", { ...timing, body, headers: { "If-None-Match": "*" } });
    } else if (record.lease === null) {
      const message = "the key has a record without a lease: delete it, or use another key";
      throw new KvdError("condition_failed", message, 400, "not_applied");
    } else if (record.lease !== this.#lease) {
      throw new KvdError("condition_failed", "another client has registered the key", 412, "not_applied");
    }
    this.#deadline = deadline;
  }

  /**
   * Renews a lease in the background until it is lost. The deadline counts from before the request that granted it.
   * @param {string} path @param {string} id @param {number} firstTimeoutMs
   */
  async #keep(path, id, firstTimeoutMs) {
    const lost = this.#lost = new AbortController();
    this.#lease = id;
    /** @param {number} mostMs @param {AbortSignal} [signal] */
    const renew = async (mostMs, signal) => {
      const deadline = this.#beginRenewal();
      await this.#ask("PUT", path, { timeoutMs: Math.min(mostMs, this.#ttlMs * 2 / 5), signal });
      if (!lost.signal.aborted) this.#deadline = deadline;
    };
    try {
      this.#signal?.throwIfAborted();
      // After a wait of a tenth of the time to live, only a renewal tells how much is left. If its answer was read too
      // late, the work would miss the event "abort".
      for (let count = 0; this.#deadline.leftMs <= (count ? LOOK_MS : this.#ttlMs * (2 / 3 - 1 / 10)); count++) {
        if (count === 2) throw new KvdError("deadline_exceeded", "renewals take too long for ttlMs");
        await renew(firstTimeoutMs, this.#signal);
      }
    } catch (error) {
      // The grant was applied, and the release may fail.
      if (error instanceof KvdError) error.outcome = "unknown";
      await this.#release(true);
      throw error;
    }
    abortOnExpiry(lost, () => this.#deadline.leftMs);
    this.#repeat(() => renew(Infinity, lost.signal).catch(error => {
      // After any other failure, the lease may live on. Then the deadline decides.
      if (["lease_gone", "condition_failed"].includes(error?.code)) lost.abort(error);
    }));
    return { id, lost: lost.signal };
  }

  /** Returns the deadline that holds if the renewal succeeds. */
  #beginRenewal() {
    this.#renewalBeganMs = performance.now();
    return new Deadline(this.#ttlMs);
  }

  /** @param {() => Promise<unknown>} step It must not throw. */
  async #repeat(step) {
    // After a slow or failed renewal, a whole pause would use up the time that is left.
    const pauseMs = () => Math.max(0, this.#renewalBeganMs + this.#ttlMs / 5 - performance.now());
    while (await sleep(pauseMs(), this.#lost.signal)) await step();
  }

  /**
   * If the cluster does not answer soon, the lease expires.
   * @param {boolean} isHurried
   */
  async #release(isHurried) {
    this.#lost.abort();
    const lease = this.#lease;
    if (lease === null || await this.#revoke(lease, HURRIED_MS, {})) return;
    const signal = this.#signal;
    if (!isHurried) await this.#revoke(lease, Math.max(RELEASE_MS, this.#ttlMs / 10) - HURRIED_MS, { signal });
    if (isHurried || signal?.aborted) this.#revoke(lease, Infinity, { isDetached: true });
  }

  /**
   * Resolves to whether the cluster has answered.
   * @param {string} lease @param {number} mostMs @param {RequestOptions} options
   */
  #revoke(lease, mostMs, options) {
    const limited = { ...options, timeoutMs: Math.min(mostMs, this.#nodes.timeoutMs) };
    return this.#nodes.request("DELETE", "leases/", { key: this.#key, lease }, limited).then(() => true, isRefusal);
  }

  /** @param {Reply} grant */
  #giveBack = grant => this.#revoke(grant.documents[0].lease, Infinity, { isDetached: true });

  /** @param {Timing} timing @returns {Promise<string>} */
  async #newLease(timing) {
    const query = { key: this.#key, ttl: duration(this.#ttlMs) };
    const reply = await this.#nodes.request("POST", "leases/", query, { ...timing, undo: this.#giveBack });
    return reply.documents[0].lease;
  }

  /** @param {string} method @param {string} path @param {RequestOptions} options */
  #ask(method, path, options) {
    return this.#nodes.request(method, path, { key: this.#key, lease: this.#lease }, options);
  }
}
