// Which servers get the token of a connection string.

import { createHash } from "node:crypto";
import * as tls from "node:tls";

/** @typedef {(failure: Error | null, socket?: tls.TLSSocket) => void} Connected */

const ALPN = "kvd-http/1";
export const OTHER_KEY = "the server does not have the key of the connection string. Check its hosts and ports. "
  + "After a rotation of the cluster key, use the string that 'kvctl token rotate' has printed";
export const OLD_NODE = "the node takes no connection string from this client: upgrade it to kvd 0.7.0 or later, "
  + "or pass the URLs of its HTTP API";

/** The token's secret, and the SHA-256 of the only public key that may get it. */
export class Login {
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
