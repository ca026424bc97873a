// A client of kvd's HTTP API, for Node 18 or later. Copy this file into your project.
// The guide is docs/how-to/use-python-and-node.md. MIT licence.

import { randomUUID } from "node:crypto";
import { hostname } from "node:os";

/** After these statuses, another node or a later attempt may succeed. 0 stands for no response. */
const TRANSIENT = [0, 429, 502, 503, 504];
/** The outcomes that the cluster stores under an idempotency key. They hold for all attempts. */
const VERDICTS = ["condition_failed", "not_a_number", "lease_gone"];
/** Without one of these parameters, a node would take a default, such as all keys. */
const REQUIRED = ["key", "prefix", "by"];
/** A node that hangs delays a watch or a lock for this long, plus the time of one attempt. */
const POLL_MS = 10_000;
/** The least time that a request gets at the end of a lock's wait, and for a release. */
const LAST_MS = 2000;
const NOT_A_LOCK = "the key has a record that is not a lock: use another key, or delete the record";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * @typedef {string | Uint8Array} Value
 * @typedef {number | bigint} Amount
 * @typedef {Record<string, string | Amount | null | undefined>} Query
 * @typedef {{status: number, headers: Headers, body: Uint8Array}} Reply
 * @typedef {{headers?: Record<string, string>, body?: Value, waitMs?: number, timeoutMs?: number,
 *   signal?: AbortSignal}} RequestOptions
 */

/** A failed request. For a write, `outcome` is "not_applied", or "unknown" if it may have taken effect. */
export class KvdError extends Error {
  /**
   * @param {string} code @param {string} message @param {number} status
   * @param {"not_applied" | "unknown" | null} outcome
   */
  constructor(code, message, status = 0, outcome = null) {
    super(`${code}: ${message}`);
    this.name = "KvdError";
    this.code = code;
    this.status = status;
    this.outcome = outcome;
  }
}

export class KvdRecord {
  /** @param {string} key @param {Uint8Array} value @param {string} revision */
  constructor(key, value, revision) {
    this.key = key;
    this.value = value;
    this.revision = revision;
  }

  get text() {
    return utf8.decode(this.value);
  }
}

/**
 * Create one and share it. Writes are strong and apply at most once. Reads use a quorum.
 * A request tries the nodes in turn for `timeoutMs`, each for a third of that.
 */
export class Client {
  #urls;
  #headers;
  #timeoutMs;
  #node = 0;

  /** @param {string[]} urls @param {{token?: string, timeoutMs?: number}} options */
  constructor(urls, options = {}) {
    const { token, timeoutMs = 15_000 } = only(options, "token", "timeoutMs");
    checkUrls(urls);
    if (token && /\p{Control}/u.test(token.trim())) throw new TypeError("the token must be one line of text");
    this.#urls = urls.map(url => url.replace(/\/$/, ""));
    this.#headers = token ? { Authorization: `Bearer ${token.trim()}` } : undefined;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Returns null if the key has no record.
   * @param {string} key
   */
  async get(key) {
    const reply = await this.#request("GET", "keys/", { key, read: "quorum" });
    return reply.status === 404 ? null : new KvdRecord(key, reply.body, revisionOf(reply));
  }

  /**
   * Returns the new revision.
   * @param {string} key @param {Value} value @param {{ttlMs?: number}} options
   */
  async put(key, value, options = {}) {
    const { ttlMs } = only(options, "ttlMs");
    return revisionOf(await this.#write("PUT", "keys/", { key, ttl: duration(ttlMs) }, checked(value)));
  }

  /**
   * Puts the value only if the record has this revision. Null requires that the key has no record.
   * @param {string} key @param {string | null | undefined} revision @param {Value} value
   * @param {{ttlMs?: number}} options
   */
  async compareAndSet(key, revision, value, options = {}) {
    const { ttlMs } = only(options, "ttlMs");
    /** @type {Record<string, string>} */
    const condition = revision ? { "If-Match": `"${revision}"` } : { "If-None-Match": "*" };
    const write = this.#write("PUT", "keys/", { key, ttl: duration(ttlMs) }, checked(value), condition);
    return await unlessConditionFails(write) !== null;
  }

  /**
   * Returns whether the key had a record.
   * @param {string} key @returns {Promise<boolean>}
   */
  async delete(key) {
    return documentsOf(await this.#write("DELETE", "keys/", { key }))[0].existed;
  }

  /**
   * Returns the counter's new value: a number, or from 2^53 on a BigInt. If that would be out of bounds, it changes
   * nothing and returns null. A bound of null is no bound.
   * @param {string} key @param {Amount} by @param {{min?: Amount | null, max?: Amount | null, ttlMs?: number}} options
   */
  async add(key, by = 1, options = {}) {
    // Before the options, undefined is JavaScript's way to ask for the default.
    if (arguments.length === 2 && arguments[1] === undefined) throw new TypeError("the amount must not be undefined");
    const { min, max, ttlMs } = only(options, "min", "max", "ttlMs");
    checkDefined(options, "ttlMs");
    const reply = await unlessConditionFails(this.#write("POST", "add/", { key, by, min, max, ttl: duration(ttlMs) }));
    if (reply === null) return null;
    const [{ sum }] = documentsOf(reply);
    return Number.isSafeInteger(Number(sum)) ? Number(sum) : BigInt(sum);
  }

  /**
   * Applies operations such as {op: "put", key: "{tag}k", value: "v"} atomically.
   * Returns false, and changes nothing, if a condition or a bound fails.
   * @param {Record<string, unknown>[]} operations
   */
  async batch(operations) {
    for (const operation of [operations].flat()) {
      checkDefined(operation, "ttl", "print_old", ...operation.op === "add" ? [] : ["value"]);
    }
    const body = JSON.stringify(operations, (_, value) => typeof value === "bigint" ? String(value) : value);
    return await unlessConditionFails(this.#write("POST", "batch", {}, body)) !== null;
  }

  /**
   * Yields the records with a prefix, in key order.
   * @param {string} prefix @param {{signal?: AbortSignal}} options
   */
  async *scan(prefix, options = {}) {
    const { signal } = only(options, "signal");
    /** @type {string | null} */
    let cursor = null;
    do {
      /** @type {Reply} */
      const reply = await this.#request("GET", "keys", { prefix, read: "quorum", cursor }, { signal });
      yield* recordsOf(reply);
      cursor = reply.headers.get("Kvd-Cursor");
    } while (cursor !== null);
  }

  /**
   * Yields all records with a prefix: at once, and after changes. From then on it outlasts any outage.
   * @param {string} prefix @param {{signal?: AbortSignal}} options
   * @returns {AsyncGenerator<Map<string, KvdRecord>>}
   */
  async *watch(prefix, options = {}) {
    const { signal } = only(options, "signal");
    let last = null;
    /** @type {Record<string, string>} */
    let headers = {};
    for (;;) {
      const records = new Map();
      let reply;
      try {
        reply = await this.#request("GET", "keys", { prefix, limit: 10_000 }, { headers, waitMs: POLL_MS, signal });
        if (reply.status === 304) continue;
        const all = reply.headers.has("Kvd-Cursor") ? this.scan(prefix, { signal }) : recordsOf(reply);
        for await (const record of all) records.set(record.key, record);
      } catch (error) {
        if (last === null || !hasStatus(error, TRANSIENT)) throw error;
        continue;
      }
      // A node can wait for only one page. So a larger prefix is polled.
      const isLarge = reply.headers.has("Kvd-Cursor");
      headers = isLarge ? {} : { "If-None-Match": reply.headers.get("ETag") ?? "" };
      const state = JSON.stringify([...records.values()].map(record => [record.key, record.revision]));
      if (state !== last) yield records;
      last = state;
      if (isLarge) await sleep(1000, signal);
    }
  }

  /**
   * Acquires a lock, runs the work, releases the lock, and returns the work's result.
   * Throws "condition_failed" if the lock is still held after `waitMs`. An outage prolongs the wait by up to 3 seconds.
   * A `waitMs` of 0 makes one request, with the usual timeout.
   *
   * Stop working when `lost` is aborted. A paused process runs on before it notices. So put `check` into each batch,
   * and pass `fence` to other systems.
   * @template T
   * @param {string} key
   * @param {(held: {lost: AbortSignal, fence: bigint, check: Record<string, unknown>}) => T | Promise<T>} work
   * @param {{ttlMs?: number, waitMs?: number, signal?: AbortSignal}} options The signal ends the wait.
   */
  async lock(key, work, options = {}) {
    const { ttlMs = 15_000, waitMs = Infinity, signal } = only(options, "ttlMs", "waitMs", "signal");
    const until = performance.now() + waitMs;
    let held;
    for (let pollMs = 0; !held; pollMs = Math.max(0, Math.min(POLL_MS, until - performance.now()))) {
      // A request's last attempt may begin just before its timeout, so a request gets only half of the rest.
      const restMs = Math.max(0, until - performance.now() - pollMs);
      const timeoutMs = waitMs > 0 ? Math.min(this.#timeoutMs, restMs / 2 + LAST_MS) : this.#timeoutMs;
      held = await this.#acquire(key, ttlMs, { waitMs: pollMs, timeoutMs, signal }).catch(async error => {
        if (hasStatus(error, [412]) && await this.#hasPlainRecord(key, { timeoutMs, signal })) {
          throw new KvdError(error.code, NOT_A_LOCK, error.status, error.outcome);
        }
        if (!hasStatus(error, [...TRANSIENT, 409, 412]) || performance.now() >= until) throw error;
      });
    }
    try {
      return await work(held.lock);
    } finally {
      await held.release();
    }
  }

  /** @param {string} key @param {RequestOptions} options */
  async #hasPlainRecord(key, options) {
    const reply = await this.#request("GET", "keys/", { key, read: "quorum" }, options).catch(() => null);
    return reply?.status === 200 && !reply.headers.has("Kvd-Lease");
  }

  /** @param {string} key @param {number} ttlMs @param {RequestOptions} timing */
  async #acquire(key, ttlMs, timing) {
    // After a lost response, the lock of that attempt blocks the next until its time to live ends.
    const options = { body: hostname(), ...timing };
    const reply = await this.#request("POST", "locks/", { key, ttl: duration(ttlMs) }, options);
    const [{ lease, fence }] = documentsOf(reply);
    const lost = new AbortController();
    const release = async () => {
      lost.abort();
      // If the cluster does not answer soon, the lock expires.
      const timeoutMs = Math.min(this.#timeoutMs, Math.max(LAST_MS, ttlMs / 10));
      await this.#request("DELETE", "locks/", { key, lease }, { timeoutMs }).catch(() => {});
    };
    await this.#keep({ key, lease }, ttlMs, lost, timing.timeoutMs).catch(async error => {
      await release();
      throw error;
    });
    const check = { op: "check", key, if_version: revisionOf(reply) };
    return { lock: { lost: lost.signal, fence: BigInt(fence), check }, release };
  }

  /**
   * Renews a lock once, and then in the background until it is lost.
   * @param {Query} lease @param {number} ttlMs @param {AbortController} lost @param {number} [firstTimeoutMs]
   */
  async #keep(lease, ttlMs, lost, firstTimeoutMs) {
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let expiry;
    lost.signal.addEventListener("abort", () => clearTimeout(expiry));
    const renew = async (mostMs = Infinity) => {
      // The holder counts from before it sends, and stops a third early, so its time ends before the cluster's.
      const stopAt = performance.now() + ttlMs * 2 / 3;
      await this.#request("PUT", "locks/", lease, { timeoutMs: Math.min(mostMs, ttlMs * 2 / 5), signal: lost.signal });
      clearTimeout(expiry);
      if (!lost.signal.aborted) expiry = setTimeout(() => lost.abort(), stopAt - performance.now());
    };
    // The request for the lock may have waited, so only a renewal tells from when the time to live counts.
    await renew(firstTimeoutMs);
    void (async () => {
      while (await sleep(ttlMs / 5, lost.signal)) {
        await renew().catch(error => hasStatus(error, TRANSIENT) || lost.abort(error));
      }
    })();
  }

  /**
   * @param {string} method @param {string} path @param {Query} query @param {Value} [body]
   * @param {Record<string, string>} [headers]
   */
  #write(method, path, query, body, headers) {
    return this.#request(method, path, query, { body, headers: { ...headers, "Idempotency-Key": randomUUID() } });
  }

  /**
   * Repeats a request on one node after the other, until it succeeds, fails for good, or its time is over.
   * @param {string} method @param {string} path @param {Query} query @param {RequestOptions} options
   */
  async #request(method, path, query, { headers, body, waitMs, timeoutMs = this.#timeoutMs, signal } = {}) {
    const waitUntil = performance.now() + (waitMs ?? 0);
    const limitMs = Math.min(timeoutMs / 3, 60_000);
    const init = { method, body, headers: new Headers({ ...this.#headers, ...headers }) };
    let isUnknown = false;
    for (let pauseMs = 20; ; pauseMs = Math.min(2 * pauseMs, 500)) {
      const node = this.#node;
      const waitLeftMs = Math.max(0, waitUntil - performance.now());
      const timing = { timeout: duration(limitMs), wait: waitMs === undefined ? null : duration(waitLeftMs) };
      const url = `${this.#urls[node]}/v1/${path}?${encode({ ...query, ...timing })}`;
      try {
        // The node answers by its own timeout. The margin lets that answer arrive.
        return await attempt(url, init, waitLeftMs + limitMs * 1.25, signal);
      } catch (error) {
        if (!(error instanceof KvdError)) throw error;
        isUnknown ||= error.outcome === "unknown";
        const isTransient = TRANSIENT.includes(error.status);
        if (isTransient) this.#node = (node + 1) % this.#urls.length;
        if (!isTransient || performance.now() + pauseMs >= waitUntil + timeoutMs) {
          const outcome = isUnknown && !VERDICTS.includes(error.code) ? "unknown" : "not_applied";
          error.outcome = method === "GET" ? null : outcome;
          throw error;
        }
      }
      await sleep(pauseMs * (1 + Math.random()) / 2, signal);
    }
  }
}

/**
 * @param {string} url @param {RequestInit} init @param {number} limitMs @param {AbortSignal} [signal]
 * @returns {Promise<Reply>}
 */
async function attempt(url, init, limitMs, signal) {
  signal?.throwIfAborted();
  const stop = new AbortController();
  const abort = () => stop.abort();
  const timer = setTimeout(abort, limitMs);
  signal?.addEventListener("abort", abort);
  let reply;
  try {
    const response = await fetch(url, { ...init, signal: stop.signal, redirect: "manual" });
    reply = { status: response.status, headers: response.headers, body: new Uint8Array(await response.arrayBuffer()) };
  } catch (error) {
    signal?.throwIfAborted();
    const cause = /** @type {{cause?: {syscall?: string, code?: string}}} */ (error).cause;
    const message = `${new URL(url).host}: ${cause ?? error}`;
    if (/CERT|UNABLE_TO_VERIFY/.test(cause?.code ?? "")) {
      throw new KvdError("unreachable", `${message}. NODE_EXTRA_CA_CERTS must name the output of 'kvctl cluster ca'`);
    }
    const isUnsent = cause?.code === "ECONNREFUSED" || ["connect", "getaddrinfo"].includes(cause?.syscall ?? "");
    throw isUnsent ? new KvdError("unreachable", message) : new KvdError("connection_lost", message, 0, "unknown");
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
  if ([200, 304].includes(reply.status) || (reply.status === 404 && reply.headers.has("ETag"))) return reply;
  throw errorOf(reply);
}

/** @param {Reply} reply */
function errorOf(reply) {
  try {
    const [failure] = documentsOf(reply);
    if (failure.schema === "kvd.error/1") {
      return new KvdError(failure.error, failure.message, reply.status, failure.outcome);
    }
  } catch {
    // The body is not JSON.
  }
  // A proxy has answered, perhaps after it passed the request on.
  return new KvdError("http_error", `status ${reply.status}`, reply.status, reply.status >= 500 ? "unknown" : null);
}

/**
 * Refuses options that would be ignored, such as `ttl` for `ttlMs`.
 * @template T @param {T} options @param {...string} names
 */
function only(options, ...names) {
  if (typeof options !== "object" || options === null || Object.keys(options).some(name => !names.includes(name))) {
    throw new TypeError(`the options must be an object with no other names than ${names.join(", ")}`);
  }
  return options;
}

/**
 * Refuses fields that would be left out of the request, such as the condition `if_version: old?.revision`.
 * @param {object} fields @param {...string} optional
 */
function checkDefined(fields, ...optional) {
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined && !optional.includes(name)) throw new TypeError(`${name} must not be undefined`);
  }
}

/**
 * No message repeats a URL, which may contain a secret.
 * @param {string[]} urls
 */
function checkUrls(urls) {
  const isList = Array.isArray(urls) && urls.length > 0;
  if (isList && urls.some(url => /^\w+:\/\/[^/]*@/.test(url))) {
    throw new TypeError("a URL must not contain a user or a password: pass the secret as the option token");
  }
  try {
    if (isList && urls.every(url => /^https?:\/\//.test(url) && new URL(url))) return;
  } catch {
    // The error of the parser contains the URL.
  }
  throw new TypeError('urls must be a list such as ["https://host1:7402", "https://host2:7402"]');
}

/**
 * Refuses values that fetch would convert to other bytes.
 * @param {Value} value
 */
function checked(value) {
  if (value instanceof Uint8Array || (typeof value === "string" && !/\p{Surrogate}/u.test(value))) return value;
  throw new TypeError("a value must be a Uint8Array, or a string without lone surrogates");
}

/** @param {unknown} error @param {number[]} statuses */
function hasStatus(error, statuses) {
  return error instanceof KvdError && statuses.includes(error.status);
}

/** @param {Promise<Reply>} write */
async function unlessConditionFails(write) {
  try {
    return await write;
  } catch (error) {
    if (error instanceof KvdError && error.code === "condition_failed") return null;
    throw error;
  }
}

/** @param {Reply} reply */
function documentsOf(reply) {
  return utf8.decode(reply.body).split("\n").filter(Boolean).map(line => JSON.parse(line));
}

/** @param {Reply} reply */
function recordsOf(reply) {
  return documentsOf(reply).map(line => new KvdRecord(keyOf(line.key), bytes(line.value), line.revision));
}

/**
 * In a key that is not UTF-8, each byte above 127 becomes a lone surrogate, which `encode` turns back into that byte.
 * @param {{utf8: string} | {base64: string}} field
 */
function keyOf(field) {
  if ("utf8" in field) return field.utf8;
  return String.fromCharCode(...Array.from(bytes(field), byte => byte < 128 ? byte : 0xdc00 + byte));
}

/**
 * A compressing proxy may have added W/ before the quotes.
 * @param {Reply} reply
 */
function revisionOf(reply) {
  return (reply.headers.get("ETag") ?? "").split('"')[1];
}

/** @param {{utf8: string} | {base64: string}} field */
function bytes(field) {
  if ("utf8" in field) return new TextEncoder().encode(field.utf8);
  return Uint8Array.from(atob(field.base64), character => character.charCodeAt(0));
}

/** @param {Query} query */
function encode(query) {
  const given = Object.entries(query).filter(([name, value]) => {
    if (value !== null && value !== undefined) return true;
    if (REQUIRED.includes(name)) throw new TypeError(`the argument '${name}' must not be ${value}`);
    return false;
  });
  return given.map(([name, value]) => {
    if (typeof value === "object") throw new TypeError(`the ${name} must not be an object`);
    const escaped = String(value).replace(/([\udc80-\udcff])|[^\udc80-\udcff]+/gu,
      (text, byte) => byte ? `%${(byte.charCodeAt(0) - 0xdc00).toString(16)}` : encodeURIComponent(text));
    return `${name}=${escaped}`;
  }).join("&");
}

/** @param {number} [ms] */
function duration(ms) {
  return ms === undefined ? null : `${Math.ceil(ms)}ms`;
}

/**
 * Resolves to false if the signal has ended the sleep.
 * @param {number} ms @param {AbortSignal} [signal]
 */
function sleep(ms, signal) {
  return new Promise(resolve => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve(!signal?.aborted);
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : ms);
    signal?.addEventListener("abort", wake);
  });
}
