// Sends the gets of one turn of the event loop in one request.
//
// A group is sealed before its request is sent. So each get is read after it began, and sees every write that was
// acknowledged by then.
//
// The request has one short attempt. Each get that it does not answer goes on alone. So retries, errors and
// cancellations are those of a single get.

import { setImmediate } from "node:timers";
import { keyBytes } from "./arguments.mjs";
import { onAbort } from "./cancellation.mjs";
import { KvdError } from "./errors.mjs";
import { GATHERED_KEYS } from "./limits.mjs";
import { get, getTogether } from "./reads.mjs";

/**
 * @typedef {import("./records.mjs").KvdRecord | null} Found
 * @typedef {import("./routing.mjs").Nodes} Nodes
 * @typedef {{key: string, signal?: AbortSignal, resolve: (found: Found) => void, reject: (error: unknown) => void}} Get
 */

export class Gatherer {
  #nodes;
  #read;
  /** @type {Get[]} */
  #open = [];
  /** The requests that run. */
  #running = 0;

  /** @param {Nodes} nodes @param {string} read */
  constructor(nodes, read) {
    this.#nodes = nodes;
    this.#read = read;
  }

  /** @param {string} key From `checkedKey`. @param {AbortSignal} [signal] @returns {Promise<Found>} */
  get(key, signal) {
    return new Promise((resolve, reject) => {
      if (this.#open.push({ key, signal, resolve, reject }) > 1) return;
      // If no other get runs, this one leaves before the loop waits for anything.
      if (this.#running === 0) Promise.resolve().then(this.#seal);
      else setImmediate(this.#seal);
    });
  }

  #seal = () => {
    const gets = this.#open.filter(({ signal, reject }) => !signal?.aborted || reject(signal.reason));
    const deadline = performance.now() + this.#nodes.timeoutMs;
    this.#open = [];
    if (gets.length === 1) return void this.#alone(gets[0], deadline);
    // The groups of a burst take turns, so it is answered in order, and leaves the other connections free.
    for (let first = 0, turn = Promise.resolve(true); first < gets.length; first += GATHERED_KEYS) {
      turn = this.#together(gets.slice(first, first + GATHERED_KEYS), deadline, turn);
    }
  };

  /** @param {Get} call @param {number} deadline */
  async #alone({ key, signal, resolve, reject }, deadline) {
    this.#running++;
    try {
      resolve(await get(this.#nodes.queued, keyBytes(key), { signal, deadline }, this.#read));
    } catch (error) {
      reject(error);
    } finally {
      this.#running--;
    }
  }

  /**
   * Resolves to whether the next group should be tried. After a failure, each group might take its whole time limit.
   * @param {Get[]} gets @param {number} deadline @param {Promise<boolean>} turn The result of the group before.
   */
  async #together(gets, deadline, turn) {
    // A request that nobody waits for must not keep the process alive.
    const unwanted = gets.every(({ signal }) => signal) ? new AbortController() : undefined;
    let callers = gets.length;
    const listening = gets.map(({ signal, reject }) => signal && onAbort(signal, () => {
      reject(signal.reason);
      if (--callers === 0) unwanted?.abort();
    }));
    const [keys, options] = [gets.map(({ key }) => key), { signal: unwanted?.signal, deadline, isGathered: true }];
    this.#running++;
    let isWell = await turn;
    const entries = isWell ? await getTogether(this.#nodes, keys, this.#read, options).catch(() => []) : [];
    this.#running--;
    gets.forEach((call, at) => {
      listening[at]?.();
      const entry = entries[at];
      if (entry !== undefined && !(entry instanceof KvdError)) {
        call.resolve(entry);
      } else if (!call.signal?.aborted) {
        isWell = false;
        this.#alone(call, deadline);
      }
    });
    return isWell;
  }
}
