// Records.

export const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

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

  /** @returns {import("../kvd.mjs").Check} */
  get check() {
    return { op: "check", key: this.key, if_version: this.revision };
  }
}
