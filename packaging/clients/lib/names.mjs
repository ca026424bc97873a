// Name lookup.

import dns from "node:dns";
import { isIP } from "node:net";
import { platform } from "node:process";
import { sleep } from "./cancellation.mjs";
import { HEAD_START_MS } from "./limits.mjs";

/** The addresses of a host. A lookup outlasts the attempt that began it, so that a slow one serves the next. */
export class Name {
  /** @type {Error | null} */
  failure = null;
  /** @type {AbortSignal | undefined} */
  #done;
  #foundAt = -Infinity;

  /** @param {string} host */
  constructor(host) {
    this.host = host;
    this.addresses = isIP(host) ? [{ address: host, family: isIP(host) }] : [];
  }

  /** Joins or begins a lookup. The signal is aborted at its end. */
  lookUp() {
    if (this.#done?.aborted === false) return this.#done;
    const done = new AbortController();
    this.#done = done.signal;
    this.failure = null;
    dns.lookup(this.host, { all: true, hints: platform === "win32" ? 0 : dns.ADDRCONFIG }, (failure, addresses) => {
      this.failure = failure;
      this.#foundAt = performance.now();
      // The addresses outlast a failure of the name servers, but not the end of their name.
      if (!failure) this.addresses = addresses;
      else if (failure.code === "ENOTFOUND") this.addresses = [];
      done.abort();
    });
    return done.signal;
  }

  /**
   * Returns the option `lookup` of a request. It answers with the last known addresses after `patienceMs`.
   * @param {number} patienceMs @returns {import("node:net").LookupFunction}
   */
  lookupWithin(patienceMs) {
    return async (_, { all }, answer) => {
      const isFresh = performance.now() - this.#foundAt < HEAD_START_MS;
      await (isFresh || sleep(patienceMs, this.lookUp()));
      const [first] = this.addresses;
      if (!first) answer(this.failure ?? new Error("the name has no address"), []);
      else if (all) answer(null, this.addresses);
      else answer(null, first.address, first.family);
    };
  }
}
