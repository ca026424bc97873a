// The choice of a node, and retries.

import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { valueBytes } from "./arguments.mjs";
import { onAbort, sleep } from "./cancellation.mjs";
import { UNTRUSTED, Endpoint } from "./connections.mjs";
import { SOURCES, checkUrls, findCluster, parseCluster } from "./discovery.mjs";
import { answerOf } from "./documents.mjs";
import { PORTS, TRANSIENT, KvdError, hasStatus, isRefusal } from "./errors.mjs";
import { duration, encode, isWrite } from "./http.mjs";
import { CONNECTIONS, GATHERED_MS, HEAD_START_MS, POLL_MS } from "./limits.mjs";
import { OLD_NODE, OTHER_KEY } from "./tls.mjs";

/**
 * @typedef {import("../kvd.mjs").Value} Value
 * @typedef {import("./http.mjs").Query} Query
 * @typedef {import("./http.mjs").Response} Response
 * @typedef {import("./http.mjs").RequestOptions} RequestOptions
 * @typedef {import("./names.mjs").Name} Name
 */

/** The outcomes that the cluster stores under an idempotency key. They hold for all attempts. */
const VERDICTS = ["condition_failed", "not_a_number", "lease_gone"];
/** After a failure, the watches of a process return about so far apart. Their handshakes would delay the renewals. */
const WATCH_GAP_MS = 50;
/** A node ends a TLS handshake after this time. */
const HANDSHAKE_MS = 5000;
/** An idempotency id outlasts its request by this margin. A reading of the cluster's time is used for as long. */
const ID_MARGIN_MS = 60_000;
const UUID_MS = 3_600_000;
const NO_BODY = new Uint8Array();
const DATA_PORT = "A connection string needs the data port of a secured cluster, usually 7400";
/** The servers that must not get the token. If all are such, a request fails with this code and status. */
const WRONG_SERVERS = [
  { reason: OTHER_KEY, code: "unauthorized", status: 401 },
  { reason: OLD_NODE, code: "unsupported_version", status: 501 },
];

/** The watches of all clients that wait for a change. */
export const waitingWatches = new Set();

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
export class Nodes {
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
    const { deadline = performance.now() + this.timeoutMs } = options;
    if (this.#running < CONNECTIONS) this.#running++;
    else await this.#turn(options.signal);
    try {
      if (performance.now() < deadline) return await this.request(method, path, query, options, deadline);
      const outcome = isWrite(method, path) ? "not_applied" : null;
      throw new KvdError("deadline_exceeded", "earlier requests took all connections", 0, outcome);
    } finally {
      if (this.#waiting.size > 0) this.#waiting.values().next().value?.();
      else this.#running--;
    }
  };

  /**
   * Repeats a request on one node after the other, until it succeeds, fails for good, or its time is over.
   * @param {string} method @param {string} path @param {Query} query @param {RequestOptions} options
   * @param {number} [deadline]
   */
  request = async (method, path, query, options, deadline) => {
    const { body = NO_BODY, waitMs, timeoutMs = this.timeoutMs, signal } = options;
    const waitUntil = performance.now() + (waitMs ?? 0);
    const headers = { ...this.#headers, ...options.headers, "Content-Length": body.length };
    deadline ??= waitUntil + timeoutMs;
    const { undo, isDetached, isGathered } = options;
    /** @param {Response} response */
    const check = response => answerOf(`${method} ${path}`, options, response);
    const onLate = undo && (/** @param {Response} response */ response => undo(check(response)));
    let failures;
    const isRenewal = method === "PUT" && ["leases/", "locks/"].includes(path);
    let patienceMs = 0;
    let isOverloaded = false;
    for (let pauseMs = 20; ;) {
      const [node, now] = [this.#node, performance.now()];
      const waitLeftMs = Math.max(0, waitUntil - now);
      // The node answers by its own timeout. The margin of a quarter lets that answer arrive.
      const limitMs = Math.max(1, Math.min(timeoutMs / 3, 60_000, (deadline - now - waitLeftMs) / 1.25));
      const timeout = duration(isGathered ? Math.min(limitMs, GATHERED_MS) : limitMs);
      const wait = waitMs === undefined ? "" : `&wait=${duration(waitLeftMs)}`;
      const target = `/v1/${path}?${encode(query)}timeout=${timeout}${wait}`;
      const endpoint = this.#endpoints[node];
      try {
        if (endpoint.name.addresses.length === 0) await this.#firstLookup(endpoint.name, limitMs, options);
        const connectMs = Math.max(limitMs * 1.25, Math.min(patienceMs, deadline - now));
        const limits = { limitMs: limitMs * 1.25, connectMs, waitMs: waitLeftMs, signal, isDetached, onLate };
        const sent = [performance.now(), Date.now()];
        const response = await endpoint.attempt(method, target, headers, body, limits);
        this.ids.learn(response, sent);
        const reply = check(response);
        if (this.#failedAt.size > 0) this.#failedAt.clear();
        this.#setupAdvice = "";
        return reply;
      } catch (failure) {
        signal?.throwIfAborted();
        if (!(failure instanceof KvdError)) throw failure;
        failures ??= new Failures(this.#endpoints.length, this.#setupAdvice);
        const error = failures.add(node, failure);
        // A firewall may have dropped the others too. After a proxy's page, kvd's answer may still follow.
        if (["connection_lost", "http_error"].includes(failure.code)) endpoint.closeIdle();
        if (!isRefusal(failure)) this.#moveOn(node, failures.attempts);
        // Either that node hangs, or many clients connect at once. Then giving up again would add to the load.
        if (isRenewal && failure.code === "unreachable" && performance.now() - now > limitMs) patienceMs = HANDSHAKE_MS;
        const mayPass = hasStatus(error, TRANSIENT) || (error.code === "http_error" && failures.attempts.includes(0))
          // A full disk refuses renewals only for a moment.
          || (isRenewal && error.code === "disk_full");
        // An attempt with too little time would only hide this error. Under overload, a write may wait for 2 s.
        isOverloaded = error.code === "overloaded";
        const isRefused = isOverloaded && isWrite(method, path) && !failures.isUnknown;
        const neededMs = isRefused ? Math.min(timeoutMs / 2, 2500) : Math.min(timeoutMs / 10, 1000);
        if (!mayPass || isGathered || performance.now() + pauseMs >= deadline - neededMs) {
          const isVerdict = VERDICTS.includes(error.code) && "Idempotency-Key" in headers;
          const outcome = failures.isUnknown && !isVerdict ? "unknown" : "not_applied";
          error.outcome = isWrite(method, path) ? outcome : null;
          throw error;
        }
      }
      const watches = method === "GET" && waitMs !== undefined ? waitingWatches.size : 0;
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
