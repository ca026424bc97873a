// A client of kvd's HTTP API, for Node 18 or later. Install the package kvd-client, or copy this file.
// kvd.d.mts has the types, and describes each method. The guide is docs/how-to/use-python-and-node.md. MIT licence.

import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import * as http from "node:http";
import * as https from "node:https";
import { hostname } from "node:os";
import { emitWarning } from "node:process";

export const version = "0.5.0";

/** After these statuses, another node or a later attempt may succeed. 0 stands for no response. */
const TRANSIENT = [0, 429, 502, 503, 504];
/** The outcomes that the cluster stores under an idempotency key. They hold for all attempts. */
const VERDICTS = ["condition_failed", "not_a_number", "lease_gone"];
/** The fields of each operation of a batch, besides those of all. */
const FIELDS = new Map([
  ["put", ["value", "ttl", "ttlMs", "lease"]], ["add", ["value", "min", "max", "ttl", "ttlMs"]],
  ["delete", []], ["check", []],
]);
const COMMON_FIELDS = ["op", "key", "if_absent", "if_present", "if_version", "print_old"];
/** A node that hangs delays a watch or a lock for this long, plus the time of one attempt. */
const POLL_MS = 10_000;
/** How long a request may take beyond the end of a lock's wait. */
const OVERTIME_MS = 1000;
/** How long a release tries: usually, and while the program stops. */
const RELEASE_MS = 2000;
const HURRIED_MS = 300;
/** So many ordinary requests run at once. So many connections to a node stay open, too. */
const CONNECTIONS = 32;
const KEY_BYTES = 4096;
const KEYS_PER_GET = 1000;
const DAY_MS = 86_400_000;
const NOT_A_LOCK = "the key has a record that is not a lock: use another key, or delete the record";
const UNTRUSTED = "The option ca, or the file in NODE_EXTRA_CA_CERTS, must have the output of 'kvctl cluster ca'";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * @typedef {import("./kvd.mjs").Client} DeclaredClient
 * @typedef {import("./kvd.mjs").Value} Value
 * @typedef {import("./kvd.mjs").Encoded} Encoded
 * @typedef {import("./kvd.mjs").Abortable} Abortable
 * @typedef {import("./kvd.mjs").PutOptions} PutOptions
 * @typedef {import("./kvd.mjs").LeaseOptions} LeaseOptions
 * @typedef {Record<string, string | number | Uint8Array | null>} Query
 * @typedef {{status: number, headers: Record<string, string | undefined>, body: Uint8Array}} Reply
 * @typedef {{timeoutMs?: number, signal?: AbortSignal}} Timing
 * @typedef {Timing & {headers?: Record<string, string>, body?: Uint8Array, waitMs?: number}} RequestOptions
 */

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
  /** @param {string} key @param {Uint8Array} value @param {string} revision @param {string | null} lease */
  constructor(key, value, revision, lease = null) {
    this.key = key;
    this.value = value;
    this.revision = revision;
    this.lease = lease;
  }

  get text() {
    return utf8.decode(this.value);
  }

  /** @returns {import("./kvd.mjs").Check} */
  get check() {
    return { op: "check", key: this.key, if_version: this.revision };
  }
}

/** @implements {DeclaredClient} */
export class Client {
  #nodes;

  /** @param {string[]} urls @param {import("./kvd.mjs").ClientOptions} options */
  constructor(urls, options = {}) {
    const { token, ca, timeoutMs = 15_000 } = only(options, "token", "ca", "timeoutMs");
    this.#nodes = new Nodes(urls, token, ca, milliseconds("timeoutMs", timeoutMs, 1));
  }

  /** @param {string} key @param {Abortable} options */
  async get(key, options = {}) {
    const { signal } = only(options, "signal");
    return get(this.#nodes.queued, keyBytes(key), { signal });
  }

  /** @param {readonly string[]} keys @param {Abortable} options */
  async getMany(keys, options = {}) {
    const { signal } = only(options, "signal");
    if (!Array.isArray(keys)) throw new TypeError("keys must be an array");
    const wanted = keys.map(key => ({ key: field(keyBytes(key)) }));
    const records = [];
    for (let first = 0; first < wanted.length; first += KEYS_PER_GET) {
      const body = valueBytes(JSON.stringify(wanted.slice(first, first + KEYS_PER_GET)));
      const reply = await this.#nodes.queued("POST", "get", { read: "quorum" }, { body, signal });
      records.push(...documentsOf(reply).map(line => line.found ? recordOf(line) : null));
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
    return documentsOf(await this.#write("DELETE", "keys/", { key: keyBytes(key) }, { signal }))[0].existed;
  }

  /** @param {string} key @param {number | bigint} by @param {import("./kvd.mjs").AddOptions} options */
  async add(key, by = 1, options = {}) {
    // Before the options, undefined is JavaScript's way to ask for the default.
    if (arguments.length === 2 && arguments[1] === undefined) throw new TypeError("the amount must not be undefined");
    const { min = null, max = null, ttlMs, signal } = only(options, "min", "max", "ttlMs", "signal");
    checkDefined(options, "ttlMs", "signal");
    const bounds = { min: min === null ? null : amount("min", min), max: max === null ? null : amount("max", max) };
    const query = { key: keyBytes(key), by: amount("by", by), ttl: ttlOf(ttlMs), ...bounds };
    const reply = await unlessConditionFails(this.#write("POST", "add/", query, { signal }));
    if (reply === null) return null;
    const [{ sum }] = documentsOf(reply);
    return Number.isSafeInteger(Number(sum)) ? Number(sum) : BigInt(sum);
  }

  /** @param {readonly import("./kvd.mjs").Operation[]} operations @param {Abortable} options */
  async batch(operations, options = {}) {
    const { signal } = only(options, "signal");
    const body = valueBytes(JSON.stringify([operations].flat().map(encodeOperation)));
    return await unlessConditionFails(this.#write("POST", "batch", {}, { body, signal })) !== null;
  }

  /** @param {string} prefix @param {Abortable} options */
  async *scan(prefix, options = {}) {
    const { signal } = only(options, "signal");
    const query = { prefix: prefixBytes(prefix), read: "quorum" };
    /** @type {string | null} */
    let cursor = null;
    do {
      /** @type {Reply} */
      const reply = await this.#nodes.queued("GET", "keys", { ...query, cursor }, { signal });
      yield* documentsOf(reply).map(recordOf);
      cursor = reply.headers["kvd-cursor"] ?? null;
    } while (cursor !== null);
  }

  /** @param {string} prefix @param {Abortable} options */
  async *watch(prefix, options = {}) {
    const { signal } = only(options, "signal");
    const query = { prefix: prefixBytes(prefix), limit: 10_000, read: "quorum" };
    let last = null;
    /** @type {RequestOptions} */
    let known = {};
    for (;;) {
      /** @type {Map<string, KvdRecord>} */
      const records = new Map();
      /** @type {Reply} */
      let reply;
      try {
        reply = await this.#nodes.request("GET", "keys", query, { ...known, signal });
        if (reply.status === 304) continue;
        const all = reply.headers["kvd-cursor"] ? this.scan(prefix, { signal }) : documentsOf(reply).map(recordOf);
        for await (const record of all) records.set(record.key, record);
      } catch (error) {
        if (last === null || !hasStatus(error, TRANSIENT)) throw error;
        continue;
      }
      // A node can wait for only one page. So a larger prefix is polled.
      const isLarge = reply.headers["kvd-cursor"] !== undefined;
      known = isLarge ? {} : { headers: { "If-None-Match": reply.headers.etag ?? "" }, waitMs: POLL_MS };
      const state = JSON.stringify([...records.values()].map(record => [record.key, record.revision]));
      if (state !== last) yield records;
      last = state;
      if (isLarge) await sleep(1000, signal);
    }
  }

  /**
   * @template T
   * @param {string} key @param {(held: import("./kvd.mjs").Lock) => T | Promise<T>} work
   * @param {import("./kvd.mjs").LockOptions} options
   */
  async lock(key, work, options = {}) {
    const { waitMs = Infinity, ...rest } = only(options, "ttlMs", "waitMs", "signal");
    const holder = new Holder(this.#nodes, key, work, rest);
    return holder.during(await holder.lock(milliseconds("waitMs", waitMs, -Infinity)), work);
  }

  /**
   * @template T
   * @param {string} name @param {(lease: import("./kvd.mjs").Lease) => T | Promise<T>} work
   * @param {LeaseOptions} options
   */
  async grant(name, work, options = {}) {
    const holder = new Holder(this.#nodes, name, work, options);
    return holder.during(await holder.grant(), work);
  }

  /**
   * @template T
   * @param {string} key @param {Value} value
   * @param {(registration: import("./kvd.mjs").Registration) => T | Promise<T>} work @param {LeaseOptions} options
   */
  async register(key, value, work, options = {}) {
    const holder = new Holder(this.#nodes, key, work, options);
    return holder.during(await holder.register(valueBytes(value)), work);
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
    const headers = { ...options.headers, "Idempotency-Key": randomUUID() };
    return this.#nodes.queued(method, path, query, { ...options, headers });
  }
}

/** @param {Nodes["request"]} send @param {Uint8Array} key @param {Timing} timing */
async function get(send, key, timing) {
  const reply = await send("GET", "keys/", { key, read: "quorum" }, timing);
  if (reply.status === 404) return null;
  return new KvdRecord(keyText(key), reply.body, revisionOf(reply), reply.headers["kvd-lease"]);
}

// Leases, locks and registrations

/** Has a lease, which it renews in the background until its release. */
class Holder {
  #nodes;
  #key;
  #ttlMs;
  #signal;
  /** @type {string | null} */
  #lease = null;
  #lost = new AbortController();

  /** @param {Nodes} nodes @param {string} name @param {unknown} work @param {LeaseOptions} options */
  constructor(nodes, name, work, options) {
    if (typeof work !== "function") throw new TypeError("the work must be a function, and comes before the options");
    const { ttlMs = 15_000, signal } = only(options, "ttlMs", "signal");
    this.#nodes = nodes;
    this.#key = keyBytes(name);
    this.#ttlMs = milliseconds("ttlMs", ttlMs, 2000, 30 * DAY_MS);
    this.#signal = signal;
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
    return this.#keep("leases/", await this.#newLease({ signal: this.#signal }), Infinity);
  }

  /** @param {number} waitMs */
  async lock(waitMs) {
    const [until, signal, usualMs] = [performance.now() + waitMs, this.#signal, this.#nodes.timeoutMs];
    const timeoutAfter = (pollMs = 0) => waitMs <= 0 ? usualMs
      : Math.min(usualMs, Math.max(0, until - performance.now() - pollMs) + OVERTIME_MS - HURRIED_MS);
    const query = { key: this.#key, ttl: duration(this.#ttlMs) };
    for (let pollMs = 0; ; pollMs = Math.max(0, Math.min(POLL_MS, until - performance.now()))) {
      try {
        // After a lost response, the lock of that attempt blocks the next until its time to live ends.
        const options = { body: valueBytes(hostname()), waitMs: pollMs, timeoutMs: timeoutAfter(pollMs), signal };
        const reply = await this.#nodes.request("POST", "locks/", query, options);
        const [{ lease, fence }] = documentsOf(reply);
        const { check } = new KvdRecord(keyText(this.#key), options.body, revisionOf(reply));
        return { ...await this.#keep("locks/", lease, timeoutAfter()), fence: BigInt(fence), check };
      } catch (error) {
        if (hasStatus(error, [412])) {
          const timing = { timeoutMs: timeoutAfter(), signal };
          const record = await get(this.#nodes.request, this.#key, timing).catch(() => null);
          if (record?.lease === null) throw new KvdError("condition_failed", NOT_A_LOCK, 412, "not_applied");
        }
        if (!hasStatus(error, [...TRANSIENT, 409, 412]) || performance.now() >= until) throw error;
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
        if (hasStatus(error, [409, 412]) && performance.now() < until) continue;
        await this.#release(true);
        throw error;
      }
    }
    const registration = { problem: /** @type {KvdError | null} */ (null) };
    const timing = { timeoutMs: this.#ttlMs * 2 / 5, signal: this.#lost.signal };
    this.#repeat(async () => {
      const problem = await this.#assertRecord(value, timing).then(() => null, error => error);
      if (!timing.signal.aborted) registration.problem = problem;
    });
    return registration;
  }

  /** @param {Uint8Array} body @param {Timing} timing */
  async #assertRecord(body, timing) {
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
  }

  /**
   * Renews a lease once, and then in the background until it is lost.
   * @param {string} path @param {string} id @param {number} firstTimeoutMs
   */
  async #keep(path, id, firstTimeoutMs) {
    const lost = this.#lost = new AbortController();
    this.#lease = id;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let expiry;
    lost.signal.addEventListener("abort", () => clearTimeout(expiry));
    /** @param {number} mostMs @param {AbortSignal} [signal] */
    const renew = async (mostMs, signal) => {
      // The holder counts from before it sends, and stops a third early, so its time ends before the cluster's.
      const stopAt = performance.now() + this.#ttlMs * 2 / 3;
      await this.#ask("PUT", path, { timeoutMs: Math.min(mostMs, this.#ttlMs * 2 / 5), signal });
      clearTimeout(expiry);
      if (!lost.signal.aborted) expiry = setTimeout(() => lost.abort(), stopAt - performance.now());
    };
    // The request may have waited, so only a renewal tells from when the time to live counts.
    await renew(firstTimeoutMs, this.#signal).catch(async error => {
      await this.#release(true);
      throw error;
    });
    this.#repeat(() => renew(Infinity, lost.signal).catch(error => hasStatus(error, TRANSIENT) || lost.abort(error)));
    return { id, lost: lost.signal };
  }

  /** @param {() => Promise<unknown>} step It must not throw. */
  async #repeat(step) {
    while (await sleep(this.#ttlMs / 5, this.#lost.signal)) await step();
  }

  /**
   * If the cluster does not answer soon, the lease expires.
   * @param {boolean} isHurried
   */
  async #release(isHurried) {
    this.#lost.abort();
    /** @param {number} mostMs @param {AbortSignal} [signal] */
    const revoke = (mostMs, signal) => this.#ask("DELETE", "leases/", {
      timeoutMs: Math.min(mostMs, this.#nodes.timeoutMs), signal,
    }).then(() => true, error => !hasStatus(error, TRANSIENT));
    if (this.#lease === null || await revoke(HURRIED_MS) || isHurried) return;
    await revoke(Math.max(RELEASE_MS, this.#ttlMs / 10) - HURRIED_MS, this.#signal);
  }

  /** @param {Timing} timing @returns {Promise<string>} */
  async #newLease(timing) {
    const reply = await this.#nodes.request("POST", "leases/", { key: this.#key, ttl: duration(this.#ttlMs) }, timing);
    return documentsOf(reply)[0].lease;
  }

  /** @param {string} method @param {string} path @param {RequestOptions} options */
  #ask(method, path, options) {
    return this.#nodes.request(method, path, { key: this.#key, lease: this.#lease }, options);
  }
}

// Routing and retries

/** Sends requests to the nodes of a cluster. */
class Nodes {
  #urls;
  #headers;
  #agents;
  #node = 0;
  #running = 0;
  /** @type {Set<() => void>} */
  #waiting = new Set();

  /**
   * @param {string[]} urls @param {string | undefined} token @param {Value | undefined} ca @param {number} timeoutMs
   */
  constructor(urls, token, ca, timeoutMs) {
    checkUrls(urls);
    if (token && /\p{Control}/u.test(token.trim())) throw new TypeError("the token must be one line of text");
    if (ca !== undefined && !new TextDecoder().decode(valueBytes(ca)).includes("-----BEGIN CERTIFICATE-----")) {
      throw new TypeError("the option ca must be the output of 'kvctl cluster ca', not the name of a file");
    }
    this.#urls = urls.map(url => url.replace(/\/$/, ""));
    this.#headers = token ? { Authorization: `Bearer ${token.trim()}` } : {};
    const pooling = { keepAlive: true, maxFreeSockets: CONNECTIONS };
    this.#agents = { plain: new http.Agent(pooling), secure: new https.Agent({ ...pooling, ca }) };
    this.timeoutMs = timeoutMs;
  }

  /**
   * As `request`, for all but watches and leases: it waits while too many others run.
   * @param {string} method @param {string} path @param {Query} query @param {RequestOptions} options
   */
  queued = async (method, path, query, options) => {
    const deadline = performance.now() + this.timeoutMs;
    if (this.#running < CONNECTIONS) this.#running++;
    else await this.#turn(options.signal);
    try {
      if (performance.now() < deadline) return await this.request(method, path, query, options, deadline);
      const outcome = isWrite(method, path) ? "not_applied" : null;
      throw new KvdError("deadline_exceeded", "earlier requests took all connections", 0, outcome);
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else this.#running--;
    }
  };

  /**
   * Repeats a request on one node after the other, until it succeeds, fails for good, or its time is over.
   * @param {string} method @param {string} path @param {Query} query @param {RequestOptions} options
   * @param {number} [deadline]
   */
  request = async (method, path, query, options, deadline) => {
    const { body = new Uint8Array(), waitMs, timeoutMs = this.timeoutMs, signal } = options;
    const waitUntil = performance.now() + (waitMs ?? 0);
    const headers = { ...this.#headers, ...options.headers, "Content-Length": body.length };
    deadline ??= waitUntil + timeoutMs;
    let isUnknown = false;
    for (let pauseMs = 20; ; pauseMs = Math.min(2 * pauseMs, 500)) {
      const [node, now] = [this.#node, performance.now()];
      const waitLeftMs = Math.max(0, waitUntil - now);
      // The node answers by its own timeout. The margin of a quarter lets that answer arrive.
      const limitMs = Math.max(1, Math.min(timeoutMs / 3, 60_000, (deadline - now - waitLeftMs) / 1.25));
      const timing = { timeout: duration(limitMs), wait: waitMs === undefined ? null : duration(waitLeftMs) };
      const url = `${this.#urls[node]}/v1/${path}?${encode({ ...query, ...timing })}`;
      const agent = url.startsWith("https") ? this.#agents.secure : this.#agents.plain;
      try {
        const reply = await attempt(url, { method, headers, agent }, body, limitMs * 1.25, waitLeftMs, signal);
        if ([200, 304].includes(reply.status) || (reply.status === 404 && reply.headers.etag)) return reply;
        throw errorOf(reply);
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof KvdError)) throw error;
        isUnknown ||= error.outcome === "unknown";
        const isTransient = TRANSIENT.includes(error.status);
        if (isTransient) this.#node = (node + 1) % this.#urls.length;
        // An attempt with hardly any time would only hide this error.
        if (!isTransient || performance.now() + pauseMs >= deadline - Math.min(timeoutMs / 10, 1000)) {
          const outcome = isUnknown && !VERDICTS.includes(error.code) ? "unknown" : "not_applied";
          error.outcome = isWrite(method, path) ? outcome : null;
          throw error;
        }
      }
      await sleep(pauseMs * (1 + Math.random()) / 2, signal);
    }
  };

  /** @param {AbortSignal} [signal] @returns {Promise<void>} */
  #turn(signal) {
    signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const next = () => {
        this.#waiting.delete(next);
        forget();
        if (signal?.aborted) reject(signal.reason);
        else resolve();
      };
      const forget = onAbort(signal, next);
      this.#waiting.add(next);
    });
  }
}

/**
 * It does without fetch, which cannot abort a TLS handshake, and so delays the end of the process.
 * @param {string} url @param {Parameters<typeof http.request>[1]} options @param {Uint8Array} body
 * @param {number} limitMs @param {number} waitMs @param {AbortSignal} [signal]
 * @returns {Promise<Reply>}
 */
async function attempt(url, options, body, limitMs, waitMs, signal) {
  signal?.throwIfAborted();
  const isSecure = url.startsWith("https");
  const request = (isSecure ? https : http).request(url, options);
  let isOpen = false;
  const giveUp = () => request.destroy(new Error("timed out"));
  const timers = [setTimeout(giveUp, waitMs + limitMs), setTimeout(() => isOpen || giveUp(), limitMs)];
  const forget = onAbort(signal, giveUp);
  try {
    return await new Promise((resolve, reject) => {
      request.on("error", reject).on("socket", socket => {
        isOpen = request.reusedSocket;
        if (!isOpen) socket.once(isSecure ? "secureConnect" : "connect", () => { isOpen = true; });
      }).on("response", response => {
        /** @type {Uint8Array[]} */
        const parts = [];
        response.on("error", reject).on("data", part => parts.push(part)).on("end", () => resolve({
          status: response.statusCode, headers: response.headers, body: new Uint8Array(Buffer.concat(parts)),
        }));
      }).end(body);
    });
  } catch (error) {
    const { code = "", message } = /** @type {{code?: string, message: string}} */ (error);
    const text = `${new URL(url).host}: ${message || code}`;
    if (isOpen) throw new KvdError("connection_lost", text, 0, "unknown");
    throw new KvdError("unreachable", /CERT|UNABLE_TO_VERIFY/.test(code) ? `${text}. ${UNTRUSTED}` : text);
  } finally {
    timers.forEach(clearTimeout);
    forget();
  }
}

/** @param {string} method @param {string} path */
function isWrite(method, path) {
  return method !== "GET" && path !== "get";
}

/** @param {Query} query */
function encode(query) {
  /** @param {number} byte */
  const escape = byte => /[\w./-]/.test(String.fromCharCode(byte))
    ? String.fromCharCode(byte) : `%${byte.toString(16).padStart(2, "0")}`;
  return Object.entries(query).filter(([, value]) => value !== null).map(([name, value]) =>
    `${name}=${Array.from(value instanceof Uint8Array ? value : Buffer.from(String(value)), escape).join("")}`,
  ).join("&");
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
function onAbort(signal, listener) {
  if (!signal) return () => {};
  const all = listeners.get(signal) ?? new Set();
  if (!listeners.has(signal)) signal.addEventListener("abort", () => all.forEach(each => each()), { once: true });
  listeners.set(signal, all.add(listener));
  return () => all.delete(listener);
}

/**
 * Resolves to false if the signal has ended the sleep.
 * @param {number} ms @param {AbortSignal} [signal] @returns {Promise<boolean>}
 */
function sleep(ms, signal) {
  return new Promise(resolve => {
    const wake = () => {
      clearTimeout(timer);
      forget();
      resolve(!signal?.aborted);
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : ms);
    const forget = onAbort(signal, wake);
  });
}

// Arguments. They are checked before anything is sent.

/**
 * Has the code with which a node would refuse the argument.
 * @param {string} message
 */
function invalid(message) {
  return new KvdError("invalid_request", message, 400, "not_applied");
}

/**
 * Refuses options that would be ignored, such as `ttl` for `ttlMs`.
 * @template T @param {T} options @param {...string} names
 */
function only(options, ...names) {
  if (typeof options !== "object" || options === null || Object.keys(options).some(name => !names.includes(name))) {
    throw new TypeError(`the options must be an object with no other names than ${names.join(", ")}`);
  }
  const { signal } = /** @type {{signal?: unknown}} */ (options);
  if (signal && !(signal instanceof AbortSignal)) throw new TypeError("the signal must be an AbortSignal");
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
 * In a key that is not UTF-8, the lone surrogates of `keyText` stand for bytes.
 * @param {unknown} prefix @returns {Uint8Array}
 */
function prefixBytes(prefix, name = "prefix") {
  if (prefix === undefined || ["object", "function"].includes(typeof prefix)) {
    throw new TypeError(`the argument '${name}' must be a string, not ${prefix ? "an object" : prefix}`);
  }
  return Buffer.concat(String(prefix).split(/([\udc80-\udcff])/u)
    .map((text, at) => at % 2 ? Uint8Array.of(text.charCodeAt(0) - 0xdc00) : valueBytes(text)));
}

/** @param {unknown} key */
function keyBytes(key) {
  const bytes = prefixBytes(key, "key");
  if (bytes.length === 0) throw invalid("a key must not be empty");
  if (bytes.length <= KEY_BYTES) return bytes;
  throw new KvdError("too_large", `a key has at most ${KEY_BYTES} bytes`, 413, "not_applied");
}

/**
 * Refuses values that would be converted to other bytes. It copies the value, so that each attempt sends the same.
 * @param {unknown} value @returns {Uint8Array}
 */
function valueBytes(value) {
  const isText = typeof value === "string" && !/\p{Surrogate}/u.test(value);
  if (isText || value instanceof Uint8Array) return Buffer.from(value);
  throw new TypeError("a value must be a Uint8Array, or a string without lone surrogates");
}

/** @param {string} name @param {unknown} number */
function amount(name, number) {
  if (number === undefined || typeof number === "object") {
    throw new TypeError(`the argument '${name}' must be an integer, not ${number ? "an object" : number}`);
  }
  const text = String(number);
  if (/^[-+]?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) return text;
  throw invalid(`'${name}' must be an integer of 64 bits, not ${text}`);
}

/** @param {string} name @param {unknown} ms @param {number} least */
function milliseconds(name, ms, least, most = Infinity) {
  if (typeof ms !== "object" && Number(ms) >= least && Number(ms) <= most) return Number(ms);
  throw invalid(`'${name}' must be from ${least} to ${most} milliseconds, not ${ms}`);
}

/** @param {unknown} ttlMs */
function ttlOf(ttlMs) {
  return ttlMs === undefined ? null : duration(milliseconds("ttlMs", ttlMs, 0.001, 36_500 * DAY_MS));
}

/** @param {unknown} revision */
function checkedRevision(revision) {
  if (typeof revision === "string" && /^[!#-~]+$/.test(revision)) return revision;
  throw invalid("a revision must be the text that put returns, or the field revision of a record");
}

/** @param {unknown} lease */
function checkedLease(lease) {
  if (typeof lease === "string" && /^[0-9a-f]{16}$/i.test(lease)) return lease;
  throw invalid("'lease' must be the field id of a lease");
}

let hasWarned = false;

/** @param {Record<string, unknown>} operation */
function encodeOperation(operation) {
  const { op, ttlMs, ...fields } = operation;
  checkDefined(operation, "ttl", "ttlMs", "print_old", ...op === "add" ? [] : ["value"]);
  const own = FIELDS.get(String(op));
  if (!own) throw invalid(`an operation must be an object whose op is one of ${[...FIELDS.keys()].join(", ")}`);
  const known = [...COMMON_FIELDS, ...own];
  const unknown = Object.keys(operation).find(name => operation[name] !== undefined && !known.includes(name));
  if (unknown) throw invalid(`the operation ${op} has no field '${unknown}', but ${known.join(", ")}`);
  /** @param {unknown} data */
  const isEncoded = data => data?.constructor === Object;
  if (!isEncoded(fields.key)) fields.key = field(keyBytes(fields.key ?? ""));
  if (op === "put" && !isEncoded(fields.value)) {
    if (typeof fields.value !== "string" && !(fields.value instanceof Uint8Array)) {
      throw invalid("the value of a put must be a string or a Uint8Array");
    }
    fields.value = field(valueBytes(fields.value));
  }
  for (const name of op === "add" ? ["value", "min", "max"] : []) {
    if (name in fields) fields[name] = amount(name, fields[name]);
  }
  if (fields.ttl !== undefined && (ttlMs !== undefined || typeof fields.ttl !== "string")) {
    throw invalid('an operation takes either a number as ttlMs, or a text such as "30s" as ttl');
  }
  if (ttlMs !== undefined) fields.ttl = ttlOf(ttlMs);
  if ("lease" in fields) checkedLease(fields.lease);
  if ("if_version" in fields) checkedRevision(fields.if_version);
  if (!hasWarned && (fields.if_absent === false || fields.if_present === false)) {
    hasWarned = true;
    emitWarning("if_absent: false and if_present: false mean no condition, not the opposite one");
  }
  return { op, ...fields };
}

// Documents

/** @param {Reply} reply */
function errorOf(reply) {
  try {
    const [failure] = documentsOf(reply);
    if (failure.schema === "kvd.error/1") {
      // The advice for other failures is about retries, which the client has made already.
      const advice = [400, 413].includes(reply.status) && failure.advice ? `: ${failure.advice}` : "";
      return new KvdError(failure.error, failure.message + advice, reply.status, failure.outcome);
    }
  } catch {
    // The body is not JSON.
  }
  // A proxy has answered, perhaps after it passed the request on.
  return new KvdError("http_error", `status ${reply.status}`, reply.status, reply.status >= 500 ? "unknown" : null);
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

/** @param {{key: Encoded, value: Encoded, revision: string, lease?: string}} line */
function recordOf(line) {
  return new KvdRecord(keyText(bytesOf(line.key)), bytesOf(line.value), line.revision, line.lease);
}

/**
 * In a key that is not UTF-8, each byte above 127 becomes a lone surrogate.
 * @param {Uint8Array} key
 */
function keyText(key) {
  try {
    return utf8.decode(key);
  } catch {
    return String.fromCharCode(...Array.from(key, byte => byte < 128 ? byte : 0xdc00 + byte));
  }
}

/**
 * A compressing proxy may have added W/ before the quotes.
 * @param {Reply} reply
 */
function revisionOf(reply) {
  return (reply.headers.etag ?? "").split('"')[1];
}

/** @param {Encoded} encoded */
function bytesOf(encoded) {
  return new Uint8Array("utf8" in encoded ? Buffer.from(encoded.utf8) : Buffer.from(encoded.base64, "base64"));
}

/** @param {Uint8Array} data */
function field(data) {
  return { base64: Buffer.from(data).toString("base64") };
}

/** @param {number} ms */
function duration(ms) {
  return `${Math.ceil(ms)}ms`;
}
