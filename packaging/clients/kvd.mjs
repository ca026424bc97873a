// A client of kvd's HTTP API, for Node 18 or later. Install the package kvd-client, or copy this file.
// kvd.d.mts has the types, and describes each method. The guide is docs/how-to/use-python-and-node.md. MIT licence.

import { Buffer } from "node:buffer";
import { createHash, randomBytes, randomUUID } from "node:crypto";
import dns from "node:dns";
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { isIP } from "node:net";
import { hostname, uptime } from "node:os";
import { emitWarning, env, platform } from "node:process";
import * as tls from "node:tls";
import { urlToHttpOptions } from "node:url";

export const version = "0.7.0";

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
/** The first wait for a lock. Its end reveals a record that is not a lock, and an aborted caller can await it. */
const FIRST_POLL_MS = 200;
/** After a failure, the watches of a process return about so far apart. Their handshakes would delay the renewals. */
const WATCH_GAP_MS = 50;
/** How long a request may take beyond the end of a lock's wait. */
const OVERTIME_MS = 1000;
/** How long a release tries: usually, and while the program stops. */
const RELEASE_MS = 2000;
const HURRIED_MS = 300;
/** So many ordinary requests run at once. So many connections to a node stay open, too. */
const CONNECTIONS = 32;
/** An idle connection ends after this time, before a firewall may forget it. */
const IDLE_MS = 4000;
/** A connection waits so long for a name lookup before it takes the last known addresses. */
const HEAD_START_MS = 250;
/** How often a holder looks whether its host was suspended. */
const LOOK_MS = 200;
/** A node ends a TLS handshake after this time. */
const HANDSHAKE_MS = 5000;
/** An idempotency id outlasts its request by this margin. A reading of the cluster's time is used for as long. */
const ID_MARGIN_MS = 60_000;
const UUID_MS = 3_600_000;
/** The documents in kvd's answer to a request. Those of all other requests are "kvd.write/1". */
const SCHEMAS = new Map([
  ["GET keys", "kvd.scan/1"], ["POST get", "kvd.read/1"],
  ["POST leases/", "kvd.lease/1"], ["POST locks/", "kvd.lease/1"],
]);
const DELETED = "kvd.deleted/1";
const KEY_BYTES = 4096;
const KEYS_PER_GET = 1000;
const DAY_MS = 86_400_000;
const NOT_A_LOCK = "the key has a record that is not a lock";
const TOKEN_FILE_BYTES = 64 << 10;
/** Hexadecimal digits that may be a secret in the wrong place. Those within a longer name, as in user/HASH, are not. */
const SECRET = /(?<![\w/.{}-])(?=\d*[a-f])([0-9a-f]{4})[0-9a-f]{28,}/gi;
const ALPN = "kvd-http/1";
const PORTS = "A URL needs the port of the HTTP API, usually 7402. For port 7400, pass the connection string instead";
const FOREIGN = `but not an answer of kvd: check the URL, and any proxy on the way. ${PORTS}`;
const UNTRUSTED = "The option ca, or the file in NODE_EXTRA_CA_CERTS, must have the output of 'kvctl cluster ca', "
  + `or the port is wrong. ${PORTS}`;
const BYPASSED = "this runtime, or a package that patches node:http, has bypassed the client's TLS, "
  + "so nothing was sent. Upgrade it, or pass the URLs of the HTTP API";
const DATA_PORT = "A connection string needs the data port of a secured cluster, usually 7400";
const OTHER_KEY = "the server does not have the key of the connection string. Check its hosts and ports. "
  + "After a rotation of the cluster key, use the string that 'kvctl token rotate' has printed";
const OLD_NODE = "the node takes no connection string from this client: upgrade it to kvd 0.5.0 or later, "
  + "or pass the URLs of its HTTP API";
const SOURCES = "pass the kvd:// connection string that 'kvctl token create' prints, "
  + 'or a list of URLs such as ["http://127.0.0.1:7402"]';
/** The servers that must not get the token. If all are such, a request fails with this code and status. */
const WRONG_SERVERS = [
  { reason: OTHER_KEY, code: "unauthorized", status: 401 },
  { reason: OLD_NODE, code: "unsupported_version", status: 501 },
];

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Counts the watches of all clients that wait for a change. */
let waitingWatches = 0;

/**
 * @typedef {import("./kvd.mjs").Client} DeclaredClient
 * @typedef {import("./kvd.mjs").Value} Value
 * @typedef {import("./kvd.mjs").Encoded} Encoded
 * @typedef {import("./kvd.mjs").Abortable} Abortable
 * @typedef {import("./kvd.mjs").ReadOptions} ReadOptions
 * @typedef {import("./kvd.mjs").PutOptions} PutOptions
 * @typedef {import("./kvd.mjs").LeaseOptions} LeaseOptions
 * @typedef {import("node:net").LookupFunction} LookupFunction
 * @typedef {(failure: Error | null, socket?: tls.TLSSocket) => void} Connected
 * @typedef {Record<string, string | number | Uint8Array | null>} Query
 * @typedef {{status: number, headers: Record<string, string | undefined>, body: Uint8Array}} Response
 * @typedef {(host: string, options: dns.LookupOptions,
 *   answer: (failure: Error | null, found?: string | dns.LookupAddress[], family?: number) => void) => void} Lookup
 *   The LookupFunction in Node 18's types lacks the option `all`, which Node 20 passes.
 * @typedef {Response & {documents: any[]}} Reply A response that is known to be kvd's.
 * @typedef {{timeoutMs?: number, signal?: AbortSignal}} Timing
 * @typedef {Timing & RequestFields} RequestOptions
 */

/**
 * @typedef {object} RequestFields
 * @property {Record<string, string>} [headers]
 * @property {Uint8Array} [body]
 * @property {number} [waitMs]
 * @property {number} [lines] So many documents has the answer to anything but a GET. The default is 1.
 * @property {(late: Reply) => Promise<unknown>} [undo] Gets a success that arrives after the signal was aborted.
 * @property {boolean} [isDetached] Whether the process may end meanwhile.
 */

export class KvdError extends Error {
  /**
   * @param {string} code @param {string} message @param {number} status
   * @param {"not_applied" | "unknown" | null} outcome
   */
  constructor(code, message, status = 0, outcome = null) {
    super(`${code}: ${message.replace(SECRET, "$1***")}`);
    this.name = "KvdError";
    this.code = code;
    this.status = status;
    this.outcome = outcome;
  }
}

export class KvdRecord {
  /** @param {string} key @param {Uint8Array} value @param {string} revision @param {string | null} lease */
  constructor(key, value, revision, lease = null, stale = false) {
    this.key = key;
    this.value = value;
    this.revision = revision;
    this.lease = lease;
    this.stale = stale;
  }

  get text() {
    try {
      return utf8.decode(this.value);
    } catch (error) {
      if (error instanceof TypeError) error.message += `, in the value of ${JSON.stringify(this.key)}`;
      throw error;
    }
  }

  /** @returns {import("./kvd.mjs").Check} */
  get check() {
    return { op: "check", key: this.key, if_version: this.revision };
  }
}

/** @implements {DeclaredClient} */
export class Client {
  #nodes;

  /** @param {string | string[]} [urls] @param {import("./kvd.mjs").ClientOptions} options */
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
    const [{ sum }] = reply.documents;
    return Number.isSafeInteger(Number(sum)) ? Number(sum) : BigInt(sum);
  }

  /** @param {readonly import("./kvd.mjs").Operation[]} operations @param {Abortable} options */
  async batch(operations, options = {}) {
    const { signal } = only(options, "signal");
    const encoded = [operations].flat().map(encodeOperation);
    const request = { body: valueBytes(JSON.stringify(encoded)), signal, lines: encoded.length };
    return await unlessConditionFails(this.#write("POST", "batch", {}, request)) !== null;
  }

  /** @param {string} prefix @param {ReadOptions} options */
  async *scan(prefix, options = {}) {
    const { signal, read } = readOptions(options);
    const query = { prefix: prefixBytes(prefix), read };
    /** @type {string | null} */
    let cursor = null;
    do {
      /** @type {Reply} */
      const reply = await this.#nodes.queued("GET", "keys", { ...query, cursor }, { signal });
      yield* reply.documents.map(recordOf);
      cursor = reply.headers["kvd-cursor"] ?? null;
    } while (cursor !== null);
  }

  /** @param {string} prefix @param {ReadOptions} options */
  async *watch(prefix, options = {}) {
    const { signal, read } = readOptions(options);
    const watch = new Watch(this.#nodes, prefixBytes(prefix), read, signal);
    for (;;) yield await watch.next();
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
    const headers = { ...options.headers, "Idempotency-Key": this.#nodes.ids.next(this.#nodes.timeoutMs) };
    return this.#nodes.queued(method, path, query, { ...options, headers });
  }
}

/** @param {Nodes["request"]} send @param {Uint8Array} key @param {Timing} timing */
async function get(send, key, timing, read = "quorum") {
  const reply = await send("GET", "keys/", { key, read }, timing);
  if (reply.status === 404) return null;
  const { "kvd-lease": lease, "kvd-achieved": achieved } = reply.headers;
  return new KvdRecord(keyText(key), reply.body, revisionOf(reply), lease, achieved === "nearest");
}

// Watches, leases, locks and registrations

/** Keeps a copy of a prefix. It hands out only copies of that, because a caller may change what it gets. */
class Watch {
  #nodes;
  #query;
  #signal;
  /** @type {Map<string, KvdRecord> | null} */
  #records = null;
  #isStale = false;
  #isLarge = false;
  /** @type {string | undefined} The tag of the copy, if a node can wait for its change. */
  #etag;

  /** @param {Nodes} nodes @param {Uint8Array} prefix @param {string} read @param {AbortSignal} [signal] */
  constructor(nodes, prefix, read, signal) {
    this.#nodes = nodes;
    this.#query = { prefix, limit: 10_000, read };
    this.#signal = signal;
  }

  async next() {
    for (let hasChanged = false; !hasChanged;) {
      // A node can wait for only one page. So a larger prefix is polled.
      if (this.#isLarge) await sleep(1000, this.#signal);
      try {
        waitingWatches++;
        hasChanged = await this.#poll();
      } catch (error) {
        if (this.#records === null || !hasStatus(error, TRANSIENT)) throw error;
      } finally {
        waitingWatches--;
      }
    }
    const copy = new Map();
    for (const { key, value, revision, lease, stale } of this.#records?.values() ?? []) {
      copy.set(key, new KvdRecord(key, value.slice(), revision, lease, stale));
    }
    // The property is not enumerable, so that the result still equals a plain Map.
    return /** @type {import("./kvd.mjs").Records} */ (Object.defineProperty(copy, "stale", { value: this.#isStale }));
  }

  /** Resolves to whether the copy has changed. */
  async #poll() {
    if (this.#records === null || this.#etag === undefined) return this.#replace(await this.#list());
    const headers = { "If-None-Match": this.#etag, "Kvd-Delta": "true" };
    const reply = await this.#list(null, { headers, waitMs: POLL_MS });
    if (reply.status === 304) return false;
    if (!isDifference(reply)) return this.#replace(reply);
    if (reply.headers["kvd-delta-of"] !== pageHash(this.#etag)) return this.#replace(await this.#list());
    this.#records = applyDifference(this.#records, reply.documents);
    this.#etag = reply.headers.etag;
    return reply.documents.length > 0;
  }

  /** @param {Reply} first The first page of a listing. */
  async #replace(first) {
    let all = first.documents.map(recordOf);
    for (let page = first; page.headers["kvd-cursor"];) {
      page = await this.#list(page.headers["kvd-cursor"]);
      all = all.concat(page.documents.map(recordOf));
    }
    // A node of 0.4.0 does not send the header.
    const isStale = this.#query.read === "local"
      && (first.headers["kvd-achieved"] !== "local" || all.some(record => record.stale));
    const hasChanged = isStale !== this.#isStale || all.length !== this.#records?.size
      || all.some(record => record.revision !== this.#records?.get(record.key)?.revision);
    this.#records = new Map(all.map(record => [record.key, record]));
    this.#isStale = isStale;
    this.#isLarge = first.headers["kvd-cursor"] !== undefined;
    this.#etag = isStale || this.#isLarge ? undefined : first.headers.etag;
    this.#query.read = "quorum";
    return hasChanged;
  }

  /** @param {string | null} cursor @param {RequestOptions} options */
  #list(cursor = null, options = {}) {
    return this.#nodes.request("GET", "keys", { ...this.#query, cursor }, { ...options, signal: this.#signal });
  }
}

/**
 * Changes the records, and returns them in the byte order of their keys.
 * @param {Map<string, KvdRecord>} records @param {Reply["documents"]} lines
 */
function applyDifference(records, lines) {
  let hasNewKey = false;
  for (const line of lines) {
    const key = keyText(bytesOf(line.key));
    hasNewKey ||= !records.has(key);
    if (line.schema === DELETED) records.delete(key);
    else records.set(key, recordOf(line));
  }
  if (!hasNewKey) return records;
  // Strings compare by UTF-16, so each byte needs a character of its own.
  const bytewise = (key = "") => /[^ -~]/.test(key) ? String.fromCharCode(...prefixBytes(key)) : key;
  const entries = [...records].map(entry => ({ entry, order: bytewise(entry[0]) }));
  return new Map(entries.sort((a, b) => a.order < b.order ? -1 : 1).map(({ entry }) => entry));
}

/** A holder counts from before it sends, and stops a third early, so its time ends before the cluster's. */
class Deadline {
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
function abortOnExpiry(lost, leftMs) {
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

/** Has a lease, which it renews in the background until its release. */
class Holder {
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
    for (let mostMs = FIRST_POLL_MS; ; mostMs = POLL_MS) {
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
    this.#repeat(() => renew(Infinity, lost.signal).catch(error => isRefusal(error) && lost.abort(error)));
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

// Routing and retries

/** Makes idempotency ids that end soon after their request. The cluster would keep a UUID for an hour. */
class Ids {
  /** The cluster's time, and the monotonic and the wall time from before the request that has read it. */
  #reading = [0, -Infinity, -Infinity];

  /** @param {Response} response @param {number[]} sent */
  learn({ headers: { "kvd-time": text = "" } }, sent) {
    if (/^[1-9]\d{0,14}$/.test(text)) this.#reading = [Number(text), ...sent];
  }

  /** @param {number} timeoutMs */
  next(timeoutMs) {
    const [clusterMs, monotonicMs, wallMs] = this.#reading;
    const [ageMs, lifetimeMs] = [performance.now() - monotonicMs, timeoutMs + ID_MARGIN_MS];
    const uuid = randomUUID();
    // The wall clock only discards a reading: it reveals a suspend, which the monotonic clock misses.
    if (Math.max(ageMs, Date.now() - wallMs) > ID_MARGIN_MS || lifetimeMs > UUID_MS) return uuid;
    const name = Buffer.from(uuid.replaceAll("-", ""), "hex").toString("base64url");
    return `${Math.floor(clusterMs + ageMs + lifetimeMs)}:${name}`;
  }
}

/** The failed attempts of a request. */
class Failures {
  isUnknown = false;
  /** @type {boolean[]} */
  #isWrong;
  /** @type {KvdError | undefined} */
  #answered;
  /** @type {KvdError | undefined} */
  #advised;
  #advice;

  /** @param {number} count @param {string} advice For the attempts that have no answer and no known cause. */
  constructor(count, advice) {
    this.#advice = advice;
    /** @type {number[]} */
    this.attempts = Array(count).fill(0);
    this.#isWrong = Array(count).fill(false);
  }

  /**
   * Returns the error to report. A node that is down must not hide what another one has said.
   * @param {number} node @param {KvdError} error
   */
  add(node, error) {
    this.attempts[node]++;
    this.isUnknown ||= error.outcome === "unknown";
    const wrong = WRONG_SERVERS.find(({ reason }) => error.message.endsWith(reason));
    this.#isWrong[node] = wrong !== undefined;
    const text = error.message.replace(`${error.code}: `, "");
    if (wrong && this.#isWrong.every(Boolean)) return new KvdError(wrong.code, text, wrong.status);
    if (error.status !== 0) {
      if (error.code !== "http_error") this.#answered = error;
      return error;
    }
    if (wrong || error.message.endsWith(UNTRUSTED)) this.#advised = error;
    else if (this.#advice) error = new KvdError(error.code, text + this.#advice);
    return this.#answered ?? this.#advised ?? error;
  }
}

/** Sends requests to the nodes of a cluster. */
class Nodes {
  ids = new Ids();
  /** Each client prefers the nodes in a random order, so a node's clients disperse. */
  #endpoints;
  #headers;
  #node = 0;
  /** @type {Map<number, number>} When each node has failed, since the last success. */
  #failedAt = new Map();
  /** Until a node has answered, a wrong port looks like an outage. */
  #setupAdvice;
  #running = 0;
  /** @type {Set<() => void>} */
  #waiting = new Set();

  /**
   * @param {string | string[] | undefined} cluster @param {string | undefined} token @param {Value | undefined} ca
   * @param {number} timeoutMs
   */
  constructor(cluster, token, ca, timeoutMs) {
    const isString = cluster === undefined || typeof cluster === "string";
    if (isString && (token || ca)) throw new TypeError(`token and ca go only with a list of URLs: ${SOURCES}`);
    if (!isString) checkUrls(cluster);
    const { urls, login } = !isString ? { urls: cluster, login: undefined }
      : cluster === undefined ? findCluster() : parseCluster(cluster);
    if (token && /\p{Control}/u.test(token.trim())) throw new TypeError("the token must be one line of text");
    if (ca !== undefined && !new TextDecoder().decode(valueBytes(ca)).includes("-----BEGIN CERTIFICATE-----")) {
      throw new TypeError("the option ca must be the output of 'kvctl cluster ca', not the name of a file");
    }
    this.#endpoints = urls.map(url => ({ url, rank: Math.random() })).sort((a, b) => a.rank - b.rank)
      .map(({ url }) => new Endpoint(url, ca, login));
    this.#headers = token ? { Authorization: `Bearer ${token.trim()}` } : {};
    this.#setupAdvice = `. Check that the node runs. ${login ? DATA_PORT : PORTS}`;
    this.timeoutMs = timeoutMs;
  }

  /** Looks up all unknown names. Node runs only two lookups at once, so they start in the order of their use. */
  prepareFailover() {
    const all = this.#endpoints;
    for (const { name } of [...all.slice(this.#node), ...all.slice(0, this.#node)]) {
      if (name.addresses.length === 0 && name.failure === null) name.lookUp();
    }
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
    const { undo, isDetached } = options;
    /** @param {Response} response */
    const check = response => answerOf(`${method} ${path}`, options, response);
    const onLate = undo && (/** @param {Response} response */ response => undo(check(response)));
    const failures = new Failures(this.#endpoints.length, this.#setupAdvice);
    const isRenewal = method === "PUT" && ["leases/", "locks/"].includes(path);
    let patienceMs = 0;
    let isOverloaded = false;
    for (let pauseMs = 20; ;) {
      const [node, now] = [this.#node, performance.now()];
      const waitLeftMs = Math.max(0, waitUntil - now);
      // The node answers by its own timeout. The margin of a quarter lets that answer arrive.
      const limitMs = Math.max(1, Math.min(timeoutMs / 3, 60_000, (deadline - now - waitLeftMs) / 1.25));
      const timing = { timeout: duration(limitMs), wait: waitMs === undefined ? null : duration(waitLeftMs) };
      const target = `/v1/${path}?${encode({ ...query, ...timing })}`;
      const endpoint = this.#endpoints[node];
      try {
        if (endpoint.name.addresses.length === 0) await this.#firstLookup(endpoint.name, limitMs, options);
        const connectMs = Math.max(limitMs * 1.25, Math.min(patienceMs, deadline - now));
        const limits = { limitMs: limitMs * 1.25, connectMs, waitMs: waitLeftMs, signal, isDetached, onLate };
        const sent = [performance.now(), Date.now()];
        const response = await endpoint.attempt(method, target, headers, body, limits);
        this.ids.learn(response, sent);
        const reply = check(response);
        this.#failedAt.clear();
        this.#setupAdvice = "";
        return reply;
      } catch (failure) {
        signal?.throwIfAborted();
        if (!(failure instanceof KvdError)) throw failure;
        const error = failures.add(node, failure);
        // A firewall may have dropped the others too. After a proxy's page, kvd's answer may still follow.
        if (["connection_lost", "http_error"].includes(failure.code)) endpoint.closeIdle();
        if (!isRefusal(failure)) this.#moveOn(node, failures.attempts);
        // Either that node hangs, or many clients connect at once. Then giving up again would add to the load.
        if (isRenewal && failure.code === "unreachable" && performance.now() - now > limitMs) patienceMs = HANDSHAKE_MS;
        const mayPass = hasStatus(error, TRANSIENT) || (error.code === "http_error" && failures.attempts.includes(0));
        // An attempt with too little time would only hide this error. Under overload, a write may wait for 2 s.
        isOverloaded = error.code === "overloaded";
        const isRefused = isOverloaded && isWrite(method, path) && !failures.isUnknown;
        const neededMs = isRefused ? Math.min(timeoutMs / 2, 2500) : Math.min(timeoutMs / 10, 1000);
        if (!mayPass || performance.now() + pauseMs >= deadline - neededMs) {
          const isVerdict = VERDICTS.includes(error.code) && "Idempotency-Key" in headers;
          const outcome = failures.isUnknown && !isVerdict ? "unknown" : "not_applied";
          error.outcome = isWrite(method, path) ? outcome : null;
          throw error;
        }
      }
      const watches = method === "GET" && waitMs !== undefined ? waitingWatches : 0;
      const spreadMs = Math.min(watches * WATCH_GAP_MS, POLL_MS, (deadline - performance.now()) / 2);
      await sleep(pauseMs / 2 + Math.random() * (Math.max(pauseMs, spreadMs) - pauseMs / 2), signal, isDetached);
      // A fleet of watches must not add to the overload of the nodes.
      pauseMs = watches > 0 && isOverloaded ? Math.min(4 * pauseMs, 4000) : Math.min(2 * pauseMs, 500);
    }
  };

  /**
   * Chooses the next node, unless another request has done so.
   * @param {number} failed @param {number[]} attempts Counts those of this request for each node.
   */
  #moveOn(failed, attempts) {
    this.#failedAt.set(failed, performance.now());
    if (attempts[this.#node] === 0) return;
    const failedAt = attempts.map((_, node) => this.#failedAt.get(node) ?? 0);
    [this.#node] = [...attempts.keys()].sort((a, b) => attempts[a] - attempts[b] || failedAt[a] - failedAt[b]);
  }

  /**
   * While no node's address is known, a lookup may take the client's whole timeout.
   * @param {Name} name @param {number} limitMs @param {RequestOptions} options
   */
  async #firstLookup(name, limitMs, { signal, isDetached }) {
    const began = performance.now();
    const done = name.lookUp();
    while (await sleep(Math.min(HEAD_START_MS, limitMs), signal, isDetached, done)) {
      this.prepareFailover();
      const hasAlternative = this.#endpoints.some(other => other.name.addresses.length > 0);
      if (performance.now() - began >= (hasAlternative ? limitMs : this.timeoutMs)) break;
    }
    if (name.addresses.length > 0) return;
    throw new KvdError("unreachable", `${name.host}: the name lookup failed: ${name.failure?.message ?? "timed out"}`);
  }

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

/** The addresses of a host. A lookup outlasts the attempt that began it, so that a slow one serves the next. */
class Name {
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
   * @param {number} patienceMs @returns {Lookup}
   */
  lookupWithin(patienceMs) {
    return async (_, { all }, answer) => {
      const isFresh = performance.now() - this.#foundAt < HEAD_START_MS;
      await (isFresh || sleep(patienceMs, this.lookUp()));
      const [first] = this.addresses;
      if (!first) answer(this.failure ?? new Error("the name has no address"));
      else if (all) answer(null, this.addresses);
      else answer(null, first.address, first.family);
    };
  }
}

/** Gets each connection from the option `dial` of the request that needs it. It sends nothing before that is done. */
class DiallingAgent extends http.Agent {
  /** @param {any} options @param {any} connected @returns {any} */
  createConnection({ host, port, lookup, dial }, connected) {
    dial({ host, port, lookup }, connected);
  }
}

/** One URL and its connections. It does without fetch, which cannot abort a TLS handshake. */
class Endpoint {
  #url;
  #isSecure;
  #agent;
  #login;

  /** @param {string} url @param {Value | undefined} ca @param {Login | undefined} login */
  constructor(url, ca, login) {
    this.#login = login;
    this.#url = url.replace(/\/$/, "");
    this.#isSecure = url.startsWith("https");
    const pooling = { keepAlive: true, maxFreeSockets: CONNECTIONS, timeout: IDLE_MS };
    // Node takes any Uint8Array, but its types name only Buffer.
    const trust = { ca: /** @type {string | Buffer | undefined} */ (ca) };
    this.#agent = login ? new DiallingAgent(pooling)
      : this.#isSecure ? new https.Agent({ ...pooling, ...trust }) : new http.Agent(pooling);
    this.name = new Name(new URL(url).hostname.replace(/^\[|]$/g, ""));
  }

  closeIdle() {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  /**
   * Each step has the whole limit, so that a slow one does not fail the next.
   * @param {string} method @param {string} target @param {http.OutgoingHttpHeaders} headers @param {Uint8Array} body
   * @param {{limitMs: number, connectMs: number, waitMs: number, signal?: AbortSignal, isDetached?: boolean,
   *   onLate?: (response: Response) => Promise<unknown>}} limits
   * @returns {Promise<Response>}
   */
  async attempt(method, target, headers, body, { limitMs, connectMs, waitMs, signal, isDetached, onLate }) {
    signal?.throwIfAborted();
    const lookup = this.name.lookupWithin(Math.min(HEAD_START_MS, limitMs / 4));
    const watchdog = new Watchdog(connectMs, waitMs + limitMs);
    const login = this.#login;
    const dial = login && (/** @param {tls.ConnectionOptions} to @param {Connected} connected */ (to, connected) => {
      const socket = login.connect(to, connected);
      watchdog.watchDial(isDetached ? socket.unref() : socket);
    });
    const options = { method, headers, agent: this.#agent, lookup: /** @type {LookupFunction} */ (lookup), dial };
    // Packages such as global-agent patch http.request to replace the agent, and a login has its TLS from the agent.
    const request = login ? new http.ClientRequest({ ...urlToHttpOptions(new URL(this.#url + target)), ...options })
      : (this.#isSecure ? https : http).request(this.#url + target, options);
    if (login) watchdog.sendIfChecked(request, login, body);
    else watchdog.send(request, this.#isSecure, body);
    // The kernel then ends a wait whose host is silent. Node fixes the number of probes at ten.
    if (waitMs > FIRST_POLL_MS) request.setSocketKeepAlive(true, 1000);
    if (isDetached) request.on("socket", socket => socket.unref());
    const response = responseTo(request).finally(() => watchdog.stop());
    let forget = () => {};
    try {
      return await new Promise((resolve, reject) => {
        response.then(resolve, reject);
        forget = onAbort(signal, () => reject(new Error("aborted")));
      });
    } catch (error) {
      const waitsLong = waitMs > FIRST_POLL_MS;
      if (signal?.aborted && watchdog.isOpen && onLate) await abandon(request, waitsLong, response.then(onLate));
      else watchdog.abort("aborted");
      const { code = "", message } = /** @type {{code?: string, message: string}} */ (error);
      const text = `${new URL(this.#url).host}: ${message.trim() || code}`;
      if (watchdog.isOpen) throw new KvdError("connection_lost", text, 0, "unknown");
      throw new KvdError("unreachable", /CERT|UNABLE_TO_VERIFY/.test(code) ? `${text}. ${UNTRUSTED}` : text);
    } finally {
      forget();
    }
  }
}

/** Ends a request if one of its steps takes too long. */
class Watchdog {
  /** Whether the request may have been sent. */
  isOpen = false;
  #connectMs;
  #answerMs;
  /** @type {http.ClientRequest | undefined} */
  #request;
  /** @type {tls.TLSSocket | undefined} */
  #dialled;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {number} connectMs @param {number} answerMs */
  constructor(connectMs, answerMs) {
    this.#connectMs = connectMs;
    this.#answerMs = answerMs;
  }

  /** @param {http.ClientRequest} request @param {boolean} isSecure @param {Uint8Array} body */
  send(request, isSecure, body) {
    this.#request = request;
    request.on("socket", socket => {
      if (request.reusedSocket) this.#onOpen();
      else this.#watchConnect(socket.once(isSecure ? "secureConnect" : "connect", () => this.#onOpen()));
    }).end(body);
  }

  /**
   * Sends not even the head until the request has a socket that the login has checked.
   * @param {http.ClientRequest} request @param {Login} login @param {Uint8Array} body
   */
  sendIfChecked(request, login, body) {
    this.#request = request;
    this.#allow(this.#connectMs);
    request.on("socket", socket => {
      if (!login.hasChecked(socket)) return this.abort(BYPASSED);
      this.#onOpen();
      return request.end(body);
    });
  }

  #onOpen() {
    this.isOpen = true;
    this.#allow(this.#answerMs);
  }

  /** @param {tls.TLSSocket} socket The request gets it only after the handshake, and so cannot abort that. */
  watchDial(socket) {
    this.#dialled = socket;
    this.#watchConnect(socket);
  }

  /** @param {import("node:net").Socket} socket */
  #watchConnect(socket) {
    this.#allow(this.#connectMs);
    socket.once("connect", () => this.isOpen || this.#allow(this.#connectMs));
  }

  /** @param {string} reason */
  abort(reason) {
    if (!this.isOpen) this.#dialled?.destroy(new Error(reason));
    this.#request?.destroy(new Error(reason));
  }

  stop() {
    clearTimeout(this.#timer);
  }

  /** @param {number} ms */
  #allow(ms) {
    this.stop();
    const giveUp = () => this.abort("timed out");
    // After a blocked loop, timers run first. The second one lets Node read what has arrived meanwhile.
    this.#timer = detached(setTimeout(() => {
      this.#timer = detached(setTimeout(giveUp, 5));
    }, ms));
  }
}

/** @param {http.ClientRequest} request @returns {Promise<Response>} */
function responseTo(request) {
  return new Promise((resolve, reject) => {
    request.on("error", reject).on("upgrade", (response, socket) => {
      socket.destroy();
      resolve(responseOf(response, []));
    }).on("response", response => {
      /** @type {Uint8Array[]} */
      const parts = [];
      response.on("error", reject).on("data", part => parts.push(part));
      response.on("end", () => resolve(responseOf(response, parts)));
    });
  });
}

/** @param {http.IncomingMessage} message @param {Uint8Array[]} parts @returns {Response} */
function responseOf(message, parts) {
  // Only Set-Cookie is an array, and the client does not read it.
  const headers = /** @type {Response["headers"]} */ (message.headers);
  return { status: message.statusCode ?? 0, headers, body: new Uint8Array(Buffer.concat(parts)) };
}

/**
 * Lets an aborted request go on until its answer is undone. The caller waits a little, because its program may end
 * next.
 * @param {http.ClientRequest} request @param {boolean} isWaiting @param {Promise<unknown>} undone
 */
async function abandon(request, isWaiting, undone) {
  if (!request.destroyed) {
    // This ends the node's wait, and the node still answers. A proxy may drop that answer, though.
    if (isWaiting) request.socket?.end();
    request.socket?.unref();
  }
  const done = new AbortController();
  undone.catch(() => {}).then(() => done.abort());
  await sleep(HURRIED_MS, done.signal);
}

/**
 * Lets the process end before the timer.
 * @param {NodeJS.Timeout} timer
 */
function detached(timer) {
  timer.unref?.();
  return timer;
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
 * Resolves to false if either signal has ended the sleep.
 * @param {number} ms @param {AbortSignal} [signal] @param {boolean} [isDetached] @param {AbortSignal} [other]
 * @returns {Promise<boolean>}
 */
function sleep(ms, signal, isDetached, other) {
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

// Connection strings. No message repeats a part of one, because the secret may be in any place.

/** The token's secret, and the SHA-256 of the only public key that may get it. */
class Login {
  #secret;
  #pin;
  #checked = new WeakSet();
  #context = tls.createSecureContext({ ca: [], minVersion: "TLSv1.3" });

  /** @param {Buffer} secret @param {Buffer} pin */
  constructor(secret, pin) {
    this.#secret = secret;
    this.#pin = pin;
  }

  /**
   * Node skips checkServerIdentity for a self-signed certificate, so this checks the key itself. It resumes no
   * session, because the server would then show no certificate.
   * @param {tls.ConnectionOptions} to @param {Connected} connected
   */
  connect(to, connected) {
    // During a rotation, a node has two keys, and shows the one with this name.
    const servername = `${this.#pin.toString("hex", 0, 8)}.kvd`;
    const options = { servername, secureContext: this.#context, rejectUnauthorized: false, ALPNProtocols: [ALPN] };
    const socket = tls.connect({ ...to, ...options }).setNoDelay();
    return socket.once("error", connected).once("secureConnect", () => {
      if (!this.#hasKey(socket)) return socket.destroy(new Error(OTHER_KEY));
      if (socket.alpnProtocol !== ALPN) return socket.destroy(new Error(OLD_NODE));
      // The request listens for errors only from the next tick on.
      socket.off("error", connected).on("error", () => {}).write(this.#secret);
      this.#checked.add(socket);
      return connected(null, socket);
    });
  }

  /** @param {object} socket */
  hasChecked(socket) {
    return this.#checked.has(socket);
  }

  /** @param {tls.TLSSocket} socket */
  #hasKey(socket) {
    try {
      const key = socket.getPeerX509Certificate()?.publicKey.export({ type: "spki", format: "der" });
      return key !== undefined && createHash("sha256").update(key).digest().equals(this.#pin);
    } catch {
      // In a listener, a key that Node cannot export would end the process.
      return false;
    }
  }
}

/** Has the rules of kvctl: see "Finding the cluster" in docs/reference/command-line.md. */
function findCluster() {
  const { KVCTL_ENDPOINTS: endpoints, KVCTL_TOKEN_FILE: tokenFile, CREDENTIALS_DIRECTORY: directory } = env;
  if (endpoints && (endpoints.includes("kvd://") || !tokenFile)) {
    return parseFrom("KVCTL_ENDPOINTS", parseCluster, endpoints);
  }
  if (tokenFile) {
    const { urls, login } = parseFrom("KVCTL_TOKEN_FILE", readTokenFile, tokenFile);
    return { urls: endpoints ? parseFrom("KVCTL_ENDPOINTS", parseHosts, endpoints) : urls, login };
  }
  const credential = `${directory}/kvd`;
  if (directory && existsSync(credential)) return parseFrom("LoadCredential=kvd", readTokenFile, credential);
  throw new TypeError(`none of KVCTL_ENDPOINTS, KVCTL_TOKEN_FILE and LoadCredential=kvd:PATH is set: ${SOURCES}`);
}

/** @template T @param {string} source @param {(text: string) => T} parse @param {string} text */
function parseFrom(source, parse, text) {
  try {
    return parse(text);
  } catch (error) {
    throw new TypeError(`${source}: ${/** @type {Error} */ (error).message}`);
  }
}

/** @param {string} path */
function readTokenFile(path) {
  if (path.includes("kvd://")) {
    throw new TypeError("expected the path of a file, but got a connection string: put that into KVCTL_ENDPOINTS");
  }
  const data = Buffer.alloc(TOKEN_FILE_BYTES + 1);
  let length = 0;
  let file;
  try {
    file = openSync(path, "r");
    for (let count = 1; count > 0 && length < data.length; length += count) {
      count = readSync(file, data, length, data.length - length, null);
    }
  } catch (error) {
    throw new TypeError(`the file cannot be read (${/** @type {{code: string}} */ (error).code}): `
      + "check its path and its mode. In a systemd unit, pass it with LoadCredential=kvd:PATH");
  } finally {
    if (file !== undefined) closeSync(file);
  }
  if (length > TOKEN_FILE_BYTES) throw new TypeError("the file is larger than 64 KiB: check that it is the right one");
  return parseCluster(data.toString("utf8", 0, length));
}

/**
 * Takes one connection string: alone, in a line such as KVCTL_ENDPOINTS='kvd://...', or in JSON.
 * @param {string} text
 */
function parseCluster(text) {
  // The string is ASCII. In UTF-16 or UTF-32, it is the same bytes with zeros between them.
  const lines = text.replaceAll("\0", "").replace(/^[\ufeff\ufffd]+/, "").split(/[\r\n]/);
  const content = lines.filter(line => !/^\s*[#;]/.test(line))
    .map(line => line.split(",").map(part => part.trim()).join(",")).join("\n");
  const found = [...new Set(content.split("kvd://").slice(1).map(rest => rest.split(/[^!-~]|["'`;]/)[0]))];
  if (found.length > 1) throw new TypeError(`there are ${found.length} connection strings: keep one`);
  if (found.length === 0) throw new TypeError(`there is no connection string with a token: ${SOURCES}`);
  const [, secret, hosts = "", key] = /^[^:@]+:([^@]+)@(?:(.*)\/)?(.*)$/.exec(found[0]) ?? [];
  if (!secret) throw new TypeError(`the connection string has no token: ${SOURCES}`);
  const wrong = !/^[0-9a-f]{32}$/i.test(secret) ? "secret" : !/^[\w-]{43}=?$/.test(key) ? "key" : null;
  if (wrong) {
    throw new TypeError(`the ${wrong} of the connection string is truncated or malformed: `
      + "copy all of kvd://NAME:SECRET@HOSTS/KEY, as 'kvctl token create' prints it");
  }
  // Buffer.from would put the secret into a pool that other buffers expose.
  return { urls: parseHosts(hosts), login: new Login(Buffer.alloc(16, secret, "hex"), Buffer.from(key, "base64url")) };
}

/**
 * The URLs have the scheme http, because the Login brings the TLS.
 * @param {string} hosts
 */
function parseHosts(hosts) {
  return hosts.split(",").map(part => {
    const [, host, port = "7400"] = /^([\w.-]{1,253}|\[[\w:.]+])(?::(\d{1,5}))?$/.exec(part.trim()) ?? [];
    if (host && Number(port) > 0 && isUrl(`http://${host}:${port}`)) return `http://${host}:${port}`;
    throw new TypeError("write the hosts as HOST or HOST:PORT, with commas between them. A local socket does not work");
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

/** @param {ReadOptions} options */
function readOptions(options) {
  const { signal, staleOk = false } = only(options, "staleOk", "signal");
  if (typeof staleOk !== "boolean") throw new TypeError("staleOk must be true or false");
  return { signal, read: staleOk ? "local" : "quorum" };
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
  if (urls instanceof Uint8Array) throw new TypeError('the connection string must be text: read its file with "utf8"');
  const isList = Array.isArray(urls) && urls.length > 0;
  if (isList && urls.some(url => /^kvd:/.test(url))) {
    throw new TypeError("a connection string has all hosts and the token: pass it alone, not in a list");
  }
  if (isList && urls.some(url => /^\w+:\/\/[^/]*@/.test(url))) {
    throw new TypeError("a URL must not contain a user or a password: pass the secret as the option token");
  }
  if (!isList || !urls.every(isUrl)) throw new TypeError(`the first argument is invalid: ${SOURCES}`);
}

/** @param {string} url */
function isUrl(url) {
  try {
    return /^https?:\/\//.test(url) && Boolean(new URL(url));
  } catch {
    // The error of the parser contains the URL.
    return false;
  }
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
  const range = least === -Infinity ? "a number of" : `from ${least} to ${most}`;
  throw invalid(`'${name}' must be ${range} milliseconds, not ${ms}`);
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

/**
 * Returns kvd's success, and throws kvd's failure. It throws "http_error" for any other response.
 * @param {string} route @param {RequestOptions} request @param {Response} response @returns {Reply}
 */
function answerOf(route, request, response) {
  const { status, headers } = response;
  const documents = route === "GET keys/" && status === 200 ? [] : documentsOf(response);
  const reply = { ...response, documents };
  if (status === 200 && isSuccess(route, request, reply)) return reply;
  const known = pageHash(request.headers?.["If-None-Match"]);
  if (status === 304 && known && known === pageHash(headers.etag)) return reply;
  const [failure] = documents;
  if (status >= 400 && failure?.schema === "kvd.error/1") {
    if (route === "GET keys/" && status === 404 && failure.error === "not_found") return reply;
    // The advice for other failures is about retries, which the client has made already.
    const advice = [400, 401, 403, 413].includes(status) && failure.advice ? `: ${failure.advice}` : "";
    // A node of 0.4.0 advises an option that this client lacks.
    const message = failure.message + advice.replace(/, or [^,]*per_partition=true/, "");
    throw new KvdError(failure.error, message, status, failure.outcome);
  }
  // A proxy may replace any answer, so the status does not tell whether it has passed the request on.
  throw new KvdError("http_error", `status ${status}, ${FOREIGN}`, status, "unknown");
}

/**
 * Whether the reply has all that kvd sends with a success of this route.
 * @param {string} route @param {RequestOptions} request @param {Reply} reply
 */
function isSuccess(route, request, reply) {
  const { headers, documents } = reply;
  const mediaType = headers["content-type"]?.split(";")[0];
  if (["GET keys/", "PUT keys/", "POST locks/"].includes(route) && !revisionOf(reply)) return false;
  if (route === "GET keys/") return "kvd-achieved" in headers && mediaType === "application/octet-stream";
  if (documents.length === 0 && mediaType !== "application/x-ndjson") return false;
  if (isDifference(reply) && !request.headers?.["Kvd-Delta"]) return false;
  const schemas = [SCHEMAS.get(route) ?? "kvd.write/1", ...isDifference(reply) ? [DELETED] : []];
  if (documents.some(document => !schemas.includes(document?.schema))) return false;
  return route === "GET keys" ? pageHash(headers.etag) !== undefined : documents.length === (request.lines ?? 1);
}

/**
 * A body that is not JSON lines counts as the document null.
 * @param {Response} response
 */
function documentsOf(response) {
  try {
    return utf8.decode(response.body).split("\n").filter(Boolean).map(line => JSON.parse(line));
  } catch {
    return [null];
  }
}

/**
 * A proxy may have dropped either mark.
 * @param {Reply} reply
 */
function isDifference({ headers }) {
  return "kvd-delta-of" in headers || (headers["content-type"] ?? "").includes("delta=true");
}

/** Returns a listing's ETag without what a compressing proxy adds, and undefined for any other tag. */
function pageHash(etag = "") {
  return /"([0-9a-f]{32})\b/.exec(etag)?.[1];
}

/**
 * Whether the request has failed for good. A proxy's page says nothing about that.
 * @param {unknown} error
 */
function isRefusal(error) {
  return !(error instanceof KvdError) || (!TRANSIENT.includes(error.status) && error.code !== "http_error");
}

/** @param {unknown} error */
function isConflict(error) {
  return isRefusal(error) && hasStatus(error, [409, 412]);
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

/** @param {{key: Encoded, value: Encoded, revision: string, lease?: string, achieved: string}} line */
function recordOf({ key, value, revision, lease, achieved }) {
  return new KvdRecord(keyText(bytesOf(key)), bytesOf(value), revision, lease, achieved === "nearest");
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
