// The clock of a lease's holder, and the signal that reads it.

import { uptime } from "node:os";
import { onAbort } from "./cancellation.mjs";
import { LOOK_MS } from "./limits.mjs";

/** A holder counts from before it sends, and stops a third early, so its time ends before the cluster's. */
export class Deadline {
  #atMs;
  #atUptimeMs;

  /** @param {number} ttlMs */
  constructor(ttlMs) {
    this.#atMs = performance.now() + ttlMs * 2 / 3;
    this.#atUptimeMs = uptimeMs() + ttlMs * 2 / 3;
  }

  /** The first clock is exact, and the second one advances while the host is suspended. */
  get leftMs() {
    return Math.min(this.#atMs - performance.now(), this.#atUptimeMs - uptimeMs());
  }
}

function uptimeMs() {
  try {
    return uptime() * 1000;
  } catch {
    // A sandbox may hide it.
    return performance.now();
  }
}

/**
 * Aborts the controller when no time is left. A timer is late after a blocked loop, a stop or a suspend, so each
 * question to the signal reads the clock, too.
 * @param {AbortController} lost @param {() => number} leftMs
 */
export function abortOnExpiry(lost, leftMs) {
  const { signal } = lost;
  let hasExpired = false;
  const look = () => {
    if (hasExpired || leftMs() > 0) return;
    hasExpired = true;
    lost.abort();
  };
  for (const name of ["aborted", "reason", "throwIfAborted"]) {
    const get = () => {
      look();
      return Reflect.get(Object.getPrototypeOf(signal), name, signal);
    };
    Object.defineProperty(signal, name, { get, configurable: true });
  }
  // `sleep` would ask the signal, and each question reads a file in /proc.
  const tick = () => {
    const ms = leftMs();
    timer = setTimeout(tick, Math.max(1, Math.min(ms, LOOK_MS)));
    if (ms <= 0) look();
  };
  let timer = setTimeout(tick, 1);
  onAbort(signal, () => clearTimeout(timer));
}
