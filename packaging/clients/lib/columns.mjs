// Decodes records in columns. docs/reference/http-api.md has the layout.

import { Buffer, isAscii } from "node:buffer";
import { KvdError, failureOf } from "./errors.mjs";
import { KvdRecord, keyText, utf8 } from "./records.mjs";

/** @typedef {KvdRecord | KvdError | null} Entry */

export const COLUMNS = "application/vnd.kvd.records";
export const ACCEPT_COLUMNS = { Accept: COLUMNS };
const [ABSENT, STALE, FAILED, COMMON_PREFIX] = [1, 2, 4, 8];
/** The end of the year 9999. */
const LAST_MS = 253_402_300_799_999;

/**
 * Returns a listing's records, or an entry for each key of a get. It throws only "connection_lost".
 * @param {Uint8Array} body @param {readonly string[]} [keys] @returns {Entry[]}
 */
export function decodeColumns(body, keys) {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const offsets = offsetsOf(bytes);
  const count = (offsets.length - 1) / 2;
  const lines = bytes.toString("latin1", offsets[2 * count]).split("\n");
  const isComplete = lines.pop() === "" && lines.length === count && (keys?.length ?? count) === count;
  if (!isComplete || !isAscii(bytes.subarray(offsets[2 * count]))) throw malformed();
  const hasAsciiKeys = isAscii(bytes.subarray(offsets[0], offsets[count]));
  return lines.map((line, at) => {
    const flags = bytes[12 + 24 * count + at];
    // A view would keep the whole body alive, and expose the other values through its buffer.
    const value = body.slice(offsets[count + at], offsets[count + at + 1]);
    if (keys && flags & FAILED) return failureIn(value, line);
    if (keys && flags & ABSENT) return null;
    if (flags & (FAILED | ABSENT | COMMON_PREFIX) || line === "") throw malformed();
    const key = keys ? keys[at] : hasAsciiKeys ? bytes.toString("latin1", offsets[at], offsets[at + 1])
      : keyText(body.subarray(offsets[at], offsets[at + 1]));
    const [expiryAt, leaseAt] = [8 + 8 * at, 8 + 8 * (count + at)];
    const expiryMs = roughNumber(bytes, expiryAt);
    const lease = roughNumber(bytes, leaseAt) ? bytes.readBigUInt64LE(leaseAt).toString(16).padStart(16, "0") : null;
    const expiresAt = expiryMs ? new Date(Math.min(expiryMs, LAST_MS)) : null;
    return new KvdRecord(key, value, line, lease, (flags & STALE) !== 0, expiresAt);
  });
}

/** @param {Buffer} bytes */
function offsetsOf(bytes) {
  const count = bytes.length < 8 ? Infinity : bytes.readUInt32LE(0);
  const first = 12 + 25 * count;
  if (first > bytes.length || bytes.readUInt32LE(4) !== bytes.length) throw malformed();
  const offsets = [];
  for (let at = 0, last = first; at <= 2 * count; at++) {
    const offset = bytes.readUInt32LE(8 + 16 * count + 4 * at);
    if (offset < last || offset > (at === 0 ? first : bytes.length)) throw malformed();
    offsets.push(last = offset);
  }
  return offsets;
}

/**
 * Reads 64 bits, exactly if the number is below 2^53.
 * @param {Buffer} bytes @param {number} at
 */
function roughNumber(bytes, at) {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

/** @param {Uint8Array} document @param {string} status */
function failureIn(document, status) {
  let failure;
  try {
    failure = /^\d{3}$/.test(status) && failureOf(JSON.parse(utf8.decode(document)), Number(status));
  } catch {
    throw malformed();
  }
  if (!failure) throw malformed();
  return failure;
}

function malformed() {
  return new KvdError("connection_lost", "the records are cut or malformed", 0, "unknown");
}
