// The cancellation of requests and pauses.

/**
 * Lets the process end before the timer.
 * @param {NodeJS.Timeout} timer
 */
export function detached(timer) {
  timer.unref?.();
  return timer;
}

/**
 * Node warns of a leak if a signal has more than ten listeners. So all calls share one.
 * @type {WeakMap<AbortSignal, Set<() => void>>}
 */
const listeners = new WeakMap();

/**
 * Returns a function that removes the listener.
 * @param {AbortSignal | undefined} signal @param {() => void} listener @returns {() => void}
 */
export function onAbort(signal, listener) {
  if (!signal) return () => {};
  const all = listeners.get(signal) ?? new Set();
  if (!listeners.has(signal)) signal.addEventListener("abort", () => all.forEach(each => each()), { once: true });
  listeners.set(signal, all.add(listener));
  return () => all.delete(listener);
}

/**
 * Resolves to false if either signal has ended the sleep.
 * @param {number} ms @param {AbortSignal} [signal] @param {boolean} [isDetached] @param {AbortSignal} [other]
 * @returns {Promise<boolean>}
 */
export function sleep(ms, signal, isDetached, other) {
  const isAborted = () => signal?.aborted || other?.aborted;
  return new Promise(resolve => {
    const wake = () => {
      clearTimeout(timer);
      for (const forget of listening) forget();
      resolve(!isAborted());
    };
    const timer = setTimeout(wake, isAborted() ? 0 : ms);
    const listening = [onAbort(signal, wake), onAbort(other, wake)];
    if (isDetached) detached(timer);
  });
}

/** The reason with which `abortable` aborts. */
export const RETURNED = Symbol("returned");

/**
 * A generator queues `return` and `throw` behind a `next` that waits. Here, they first abort that wait.
 * @template T @param {(ended: AbortController) => AsyncGenerator<T, void>} generate
 */
export function abortable(generate) {
  const ended = new AbortController();
  const generator = generate(ended);
  for (const name of /** @type {const} */ (["return", "throw"])) {
    const queue = generator[name].bind(generator);
    generator[name] = (/** @type {any} */ value) => {
      ended.abort(RETURNED);
      return queue(value);
    };
  }
  return generator;
}
