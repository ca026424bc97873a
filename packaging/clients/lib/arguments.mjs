// The checks of arguments. They run before anything is sent.

import { Buffer } from "node:buffer";
import { field } from "./documents.mjs";
import { KvdError } from "./errors.mjs";
import { duration } from "./http.mjs";
import { DAY_MS, KEY_BYTES } from "./limits.mjs";

/** @typedef {import("../kvd.mjs").ReadOptions} ReadOptions */

/** The fields of each operation of a batch, besides those of all. */
const FIELDS = new Map([
  ["put", ["value", "ttl", "ttlMs", "lease", "keep_ttl"]], ["add", ["value", "min", "max", "ttl", "ttlMs"]],
  ["delete", []], ["expire", ["ttl", "ttlMs"]], ["persist", []], ["check", []],
]);
const COMMON_FIELDS = ["op", "key", "if_absent", "if_present", "if_version", "print_old"];

/**
 * Has the code with which a node would refuse the argument.
 * @param {string} message
 */
export function invalid(message) {
  return new KvdError("invalid_request", message, 400, "not_applied");
}

/**
 * Refuses options that would be ignored, such as `ttl` for `ttlMs`.
 * @template T @param {T} options @param {...string} names
 */
export function only(options, ...names) {
  if (typeof options !== "object" || options === null || Object.keys(options).some(name => !names.includes(name))) {
    throw new TypeError(`the options must be an object with no other names than ${names.join(", ")}`);
  }
  const { signal } = /** @type {{signal?: unknown}} */ (options);
  if (signal && !(signal instanceof AbortSignal)) throw new TypeError("the signal must be an AbortSignal");
  return options;
}

/** @param {ReadOptions} options */
export function readOptions(options) {
  const { signal, staleOk = false } = only(options, "staleOk", "signal");
  return { signal, read: flag("staleOk", staleOk) ? "local" : "quorum" };
}

/** @param {string} name @param {unknown} value */
export function flag(name, value) {
  if (typeof value !== "boolean") throw new TypeError(`${name} must be true or false`);
  return value;
}

/** @param {string} key @param {import("../kvd.mjs").PutOptions} options */
export function putQuery(key, options) {
  const { ttlMs, lease, keepTtl = false } = options;
  checkDefined(options, "ttlMs", "signal");
  if (ttlMs !== undefined && lease !== undefined) throw invalid("a record has a ttlMs or a lease, not both");
  if (flag("keepTtl", keepTtl) && (ttlMs !== undefined || lease !== undefined)) {
    throw invalid("keepTtl goes with neither a ttlMs nor a lease");
  }
  const id = lease === undefined ? null : checkedLease(lease);
  return { key: keyBytes(key), ttl: ttlOf(ttlMs), lease: id, keep_ttl: keepTtl ? "true" : null };
}

/** @param {import("../kvd.mjs").ConditionalPutOptions} options @returns {Record<string, string> | undefined} */
export function putCondition({ ifAbsent = false, ifPresent = false }) {
  const [needsAbsent, needsPresent] = [flag("ifAbsent", ifAbsent), flag("ifPresent", ifPresent)];
  if (needsAbsent && needsPresent) throw invalid("ifAbsent and ifPresent exclude each other");
  return needsAbsent ? { "If-None-Match": "*" } : needsPresent ? { "If-Match": "*" } : undefined;
}

/**
 * Refuses fields that would be left out of the request, such as the condition `if_version: old?.revision`.
 * @param {object} fields @param {...string} optional
 */
export function checkDefined(fields, ...optional) {
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined && !optional.includes(name)) throw new TypeError(`${name} must not be undefined`);
  }
}

/**
 * In a key that is not UTF-8, the lone surrogates of `keyText` stand for bytes.
 * @param {unknown} prefix @returns {Uint8Array}
 */
export function prefixBytes(prefix, name = "prefix") {
  if (typeof prefix === "string" && prefix.isWellFormed()) return Buffer.from(prefix);
  if (prefix === undefined || ["object", "function"].includes(typeof prefix)) {
    throw new TypeError(`the argument '${name}' must be a string, not ${prefix ? "an object" : prefix}`);
  }
  return Buffer.concat(String(prefix).split(/([\udc80-\udcff])/u)
    .map((text, at) => at % 2 ? Uint8Array.of(text.charCodeAt(0) - 0xdc00) : valueBytes(text)));
}

/** @param {unknown} key */
export function keyBytes(key) {
  const bytes = prefixBytes(key, "key");
  if (bytes.length === 0) throw invalid("a key must not be empty");
  if (bytes.length <= KEY_BYTES) return bytes;
  throw new KvdError("too_large", `a key has at most ${KEY_BYTES} bytes`, 413, "not_applied");
}

/**
 * Refuses values that would be converted to other bytes. It copies the value, so that each attempt sends the same.
 * @param {unknown} value @returns {Uint8Array}
 */
export function valueBytes(value) {
  const isText = typeof value === "string" && value.isWellFormed();
  if (isText || value instanceof Uint8Array) return Buffer.from(value);
  throw new TypeError("a value must be a Uint8Array, or a string without lone surrogates");
}

/** @param {unknown} value */
export function jsonText(value) {
  const text = JSON.stringify(value);
  if (text === undefined) throw new TypeError(`JSON has no value of the type ${typeof value}`);
  return text;
}

/** @param {unknown} limit */
export function checkedLimit(limit) {
  if (typeof limit !== "number") throw new TypeError("the option limit must be a number");
  if (Number.isSafeInteger(limit) && limit >= 1) return limit;
  throw invalid(`'limit' must be an integer of at least 1, not ${limit}`);
}

/** @param {unknown} cursor */
export function checkedCursor(cursor) {
  if (cursor === null || (typeof cursor === "string" && /^[!-~]+$/.test(cursor))) return cursor;
  throw invalid("'cursor' must be the field cursor of a page");
}

/** @param {string} name @param {unknown} number */
export function amount(name, number) {
  if (number === undefined || typeof number === "object") {
    throw new TypeError(`the argument '${name}' must be an integer, not ${number ? "an object" : number}`);
  }
  const text = String(number);
  if (/^[-+]?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) return text;
  throw invalid(`'${name}' must be an integer of 64 bits, not ${text}`);
}

/** @param {string} name @param {unknown} ms @param {number} least */
export function milliseconds(name, ms, least, most = Infinity) {
  if (typeof ms !== "object" && Number(ms) >= least && Number(ms) <= most) return Number(ms);
  const range = least === -Infinity ? "a number of" : `from ${least} to ${most}`;
  throw invalid(`'${name}' must be ${range} milliseconds, not ${ms}`);
}

/** @param {unknown} ttlMs */
export function ttlOf(ttlMs) {
  return ttlMs === undefined ? null : duration(milliseconds("ttlMs", ttlMs, 0.001, 36_500 * DAY_MS));
}

/** @param {unknown} revision */
export function checkedRevision(revision) {
  if (typeof revision === "string" && revision !== "*" && /^[!#-~]+$/.test(revision)) return revision;
  throw invalid("a revision must be the text that put returns, or the field revision of a record");
}

/** @param {unknown} lease */
export function checkedLease(lease) {
  if (typeof lease === "string" && /^[0-9a-f]{16}$/i.test(lease)) return lease;
  throw invalid("'lease' must be the field id of a lease");
}

/** @param {Record<string, unknown>} operation */
export function encodeOperation(operation) {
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
  if (op === "expire" && fields.ttl === undefined) throw invalid("the operation expire needs ttlMs or ttl");
  if (!flag("keep_ttl", "keep_ttl" in fields && fields.keep_ttl)) delete fields.keep_ttl;
  else if (fields.ttl !== undefined || "lease" in fields) throw invalid("keep_ttl goes with neither a ttl nor a lease");
  if ("lease" in fields) checkedLease(fields.lease);
  if ("if_version" in fields) checkedRevision(fields.if_version);
  for (const [name, opposite] of [["if_absent", "if_present"], ["if_present", "if_absent"]]) {
    if (!(name in fields) || fields[name]) continue;
    throw invalid(`${name} must be true: leave it out for no condition, or use ${opposite}: true`);
  }
  return { op, ...fields };
}
