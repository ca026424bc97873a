// Records.

export const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export class KvdRecord {
  /**
   * @param {string} key @param {Uint8Array} value @param {string} revision @param {string | null} lease
   * @param {Date | null} expiresAt
   */
  constructor(key, value, revision, lease = null, stale = false, expiresAt = null) {
    this.key = key;
    this.value = value;
    this.revision = revision;
    this.lease = lease;
    this.stale = stale;
    this.expiresAt = expiresAt;
  }

  get text() {
    try {
      return utf8.decode(this.value);
    } catch (error) {
      if (error instanceof TypeError) error.message += `, in the value of ${JSON.stringify(this.key)}`;
      throw error;
    }
  }

  json() {
    try {
      return JSON.parse(this.text);
    } catch (error) {
      if (error instanceof SyntaxError) error.message += `, in the value of ${JSON.stringify(this.key)}`;
      throw error;
    }
  }

  /** @returns {import("../kvd.mjs").Check} */
  get check() {
    return { op: "check", key: this.key, if_version: this.revision };
  }
}

/**
 * In a key that is not UTF-8, each byte above 127 becomes a lone surrogate.
 * @param {Uint8Array} key
 */
export function keyText(key) {
  try {
    return utf8.decode(key);
  } catch {
    return String.fromCharCode(...Array.from(key, byte => byte < 128 ? byte : 0xdc00 + byte));
  }
}

/** @param {string | null | undefined} time */
export function dateOf(time) {
  return time ? new Date(time) : null;
}
