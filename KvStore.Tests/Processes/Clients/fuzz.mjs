// Decodes the bodies of fuzz.py.

import { json } from "node:stream/consumers";
import { keyBytes } from "../../../packaging/clients/lib/arguments.mjs";
import { decodeColumns } from "../../../packaging/clients/lib/columns.mjs";

function described(entry) {
  if (entry === null || entry instanceof Error) return entry && entry.status;
  const { key, value, revision, lease, stale, expiresAt } = entry;
  return [key && keyBytes(key).toHex(), value.toHex(), revision, lease, stale, expiresAt && expiresAt.getTime()];
}

console.log(JSON.stringify((await json(process.stdin)).map(([body, keys]) => {
  try {
    return decodeColumns(Uint8Array.fromHex(body), keys ?? undefined).map(described);
  } catch (error) {
    if (error.code === "connection_lost") return "refused";
    throw error;
  }
})));
