// A client of kvd's HTTP API, for Node 26 or later. kvd.d.mts has the types, and describes each method.
// The guide is docs/how-to/use-python-and-node.md. MIT licence.

export { Client } from "./lib/api.mjs";
export { KvdError } from "./lib/errors.mjs";
export { KvdRecord } from "./lib/records.mjs";

export const version = "0.8.0";
