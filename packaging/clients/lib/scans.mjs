// Scans. That of a hash tag shows one moment, because joined pages could show half a batch.

import { only, prefixBytes, readOptions } from "./arguments.mjs";
import { PAGES, SINGLE_PAGE, Changes, withoutRoute } from "./changes.mjs";
import { recordOf } from "./documents.mjs";
import { TRANSIENT, hasStatus } from "./errors.mjs";
import { PAGE_RECORDS, SCAN_BYTES } from "./limits.mjs";

/**
 * @typedef {import("./http.mjs").Reply} Reply
 * @typedef {import("./routing.mjs").Nodes} Nodes
 */

const HASH_TAG = /^[^{]*\{[^}]+\}/;

/** @param {Nodes} nodes @param {string} prefix @param {import("../kvd.mjs").ScanOptions} options */
export async function* scanRecords(nodes, prefix, options) {
  const { paged = false, ...rest } = only(options, "paged", "staleOk", "signal");
  if (typeof paged !== "boolean") throw new TypeError("paged must be true or false");
  const { signal, read } = readOptions(rest);
  const isWhole = !paged && HASH_TAG.test(prefix);
  const query = { prefix: prefixBytes(prefix), read, limit: isWhole ? PAGE_RECORDS : null };
  /** @type {Reply} */
  let reply = await nodes.queued("GET", "keys", query, { signal, headers: isWhole ? SINGLE_PAGE : {} });
  if (isWhole && reply.headers["kvd-cursor"] && reply.headers["kvd-achieved"] !== "nearest") {
    const all = await new Changes(nodes, query.prefix, signal, SCAN_BYTES).read().catch(error => {
      if (read === "local" && hasStatus(error, TRANSIENT)) return null;
      throw withoutRoute(error, PAGES);
    });
    if (all !== null) return void (yield* all);
  }
  for (;;) {
    yield* reply.documents.map(recordOf);
    if (!reply.headers["kvd-cursor"]) return;
    reply = await nodes.queued("GET", "keys", { ...query, cursor: reply.headers["kvd-cursor"] }, { signal });
  }
}
