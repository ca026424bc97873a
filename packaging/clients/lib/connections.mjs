// The connections to a node, and the time limits of one attempt.

import * as http from "node:http";
import * as https from "node:https";
import * as tls from "node:tls";
import { urlToHttpOptions } from "node:url";
import { detached, onAbort, sleep } from "./cancellation.mjs";
import { PORTS, KvdError } from "./errors.mjs";
import { responseTo } from "./http.mjs";
import { CONNECTIONS, FIRST_POLL_MS, HEAD_START_MS, HURRIED_MS } from "./limits.mjs";
import { Name } from "./names.mjs";

/**
 * @typedef {import("../kvd.mjs").Value} Value
 * @typedef {import("./tls.mjs").Connected} Connected
 * @typedef {import("./http.mjs").Response} Response
 * @typedef {import("./tls.mjs").Login} Login
 */

/** An idle connection ends after this time, before a firewall may forget it. */
const IDLE_MS = 4000;
export const UNTRUSTED = "The option ca, or the file in NODE_EXTRA_CA_CERTS, must have the output of "
  + `'kvctl cluster ca', or the port is wrong. ${PORTS}`;
const BYPASSED = "this runtime, or a package that patches node:http, has bypassed the client's TLS, "
  + "so nothing was sent. Upgrade it, or pass the URLs of the HTTP API";

/** Gets each connection from the option `dial` of the request that needs it. It sends nothing before that is done. */
class DiallingAgent extends http.Agent {
  /** @param {any} options @param {any} connected @returns {any} */
  createConnection({ host, port, lookup, dial }, connected) {
    dial({ host, port, lookup }, connected);
  }
}

/** One URL and its connections. It does without fetch, which cannot abort a TLS handshake. */
export class Endpoint {
  #url;
  #address;
  #isSecure;
  #agent;
  #login;

  /** @param {string} url @param {Value | undefined} ca @param {Login | undefined} login */
  constructor(url, ca, login) {
    this.#login = login;
    this.#url = new URL(url);
    const { protocol, hostname, port } = urlToHttpOptions(this.#url);
    this.#address = { protocol, hostname, port, root: this.#url.pathname.replace(/\/$/, "") };
    this.#isSecure = url.startsWith("https");
    const pooling = { keepAlive: true, maxFreeSockets: CONNECTIONS, timeout: IDLE_MS };
    // Node takes any Uint8Array, but its types name only Buffer.
    const trust = { ca: /** @type {string | Buffer | undefined} */ (ca) };
    this.#agent = login ? new DiallingAgent(pooling)
      : this.#isSecure ? new https.Agent({ ...pooling, ...trust }) : new http.Agent(pooling);
    this.name = new Name(this.#url.hostname.replace(/^\[|]$/g, ""));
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
    const { protocol, hostname, port, root } = this.#address;
    const options = {
      protocol, hostname, port, path: root + target, method, headers, agent: this.#agent, lookup, dial,
    };
    // Packages such as global-agent patch http.request to replace the agent, and a login has its TLS from the agent.
    const request = login ? new http.ClientRequest(options) : (this.#isSecure ? https : http).request(options);
    if (login) watchdog.sendIfChecked(request, login, body);
    else watchdog.send(request, this.#isSecure, body);
    // The kernel then ends a wait whose host is silent. Node fixes the number of probes at ten.
    if (waitMs > FIRST_POLL_MS) request.setSocketKeepAlive(true, 1000);
    if (isDetached) request.on("socket", socket => socket.unref());
    // On a narrow link, a large response takes long. Another attempt would only begin again.
    const response = responseTo(request, () => watchdog.allow(limitMs));
    const stop = () => watchdog.stop();
    response.then(stop, stop);
    let forget = () => {};
    try {
      return await (!signal ? response : new Promise((resolve, reject) => {
        response.then(resolve, reject);
        forget = onAbort(signal, () => reject(new Error("aborted")));
      }));
    } catch (error) {
      const waitsLong = waitMs > FIRST_POLL_MS;
      if (signal?.aborted && watchdog.isOpen && onLate) await abandon(request, waitsLong, response.then(onLate));
      else watchdog.abort("aborted");
      const { code = "", message } = /** @type {{code?: string, message: string}} */ (error);
      const text = `${this.#url.host}: ${message.trim() || code}`;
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
    }).end(body.length > 0 ? body : undefined);
  }

  /**
   * Sends not even the head until the request has a socket that the login has checked.
   * @param {http.ClientRequest} request @param {Login} login @param {Uint8Array} body
   */
  sendIfChecked(request, login, body) {
    this.#request = request;
    this.allow(this.#connectMs);
    request.on("socket", socket => {
      if (!login.hasChecked(socket)) return this.abort(BYPASSED);
      this.#onOpen();
      return request.end(body.length > 0 ? body : undefined);
    });
  }

  #onOpen() {
    this.isOpen = true;
    this.allow(this.#answerMs);
  }

  /** @param {tls.TLSSocket} socket The request gets it only after the handshake, and so cannot abort that. */
  watchDial(socket) {
    this.#dialled = socket;
    this.#watchConnect(socket);
  }

  /** @param {import("node:net").Socket} socket */
  #watchConnect(socket) {
    this.allow(this.#connectMs);
    socket.once("connect", () => this.isOpen || this.allow(this.#connectMs));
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
  allow(ms) {
    this.stop();
    const giveUp = () => this.abort("timed out");
    // After a blocked loop, timers run first. The second one lets Node read what has arrived meanwhile.
    this.#timer = detached(setTimeout(() => {
      this.#timer = detached(setTimeout(giveUp, 5));
    }, ms));
  }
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
