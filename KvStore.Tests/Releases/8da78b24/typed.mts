// Uses each type and method of the Node client of 0.7.0. Arguments: a key prefix, and the URLs.

import { Client, KvdError, KvdRecord, version } from "kvd-client";
import type * as kvd from "kvd-client";

declare const process: { argv: string[] };

function same<T>(actual: T, expected: T): void {
  if (actual !== expected) throw new Error(`expected ${expected}, but got ${actual}`);
}

const [prefix, ...urls] = process.argv.slice(2);
const key = `${prefix}{t}`;
const options: kvd.ClientOptions = { timeoutMs: 60_000, token: undefined, ca: undefined };
const abortable: kvd.Abortable = { signal: new AbortController().signal };
const kv = new Client(urls, options);
same<number>(version.split(".").length, 3);

const bytes: kvd.Value = Uint8Array.of(97);
const expiring: kvd.PutOptions = { ttlMs: 600_000, ...abortable };
const revision: string = await kv.put(key, bytes, expiring);
const record: KvdRecord | null = await kv.get(key, abortable);
if (record === null) throw new Error("the record is missing");
same<string>(record.revision, revision);
same<string | null>(record.lease, null);
same<string>(new KvdRecord(record.key, record.value, revision).text, "a");
same<boolean>(await kv.compareAndSet(key, null, "b"), false);

const absent: kvd.Condition = { if_absent: true };
const encoded: kvd.Encoded = { base64: "Yg==" };
const check: kvd.Check = record.check;
const put: kvd.Put = { op: "put", key: { utf8: `${key}b` }, value: encoded, ttl: "10m", ...absent };
const add: kvd.Add = { op: "add", key: `${key}n`, value: 2n, min: 0, max: "9" };
const remove: kvd.Delete = { op: "delete", key: `${key}none` };
const operations: readonly kvd.Operation[] = [check, put, add, remove];
same<boolean>(await kv.batch(operations, abortable), true);
same<boolean>(await kv.batch(operations), false);

const bounds: kvd.AddOptions = { min: null, max: 3n };
same<kvd.Amount | null>(await kv.add(`${key}n`, 1, bounds), 3);
same<kvd.Amount | null>(await kv.add(`${key}n`, 1n, bounds), null);
const many: (KvdRecord | null)[] = await kv.getMany([`${key}b`, `${key}none`]);
same<string>(many.map(each => each?.text).join(), "b,");

let scanned = "";
for await (const each of kv.scan(prefix, abortable)) scanned += each.text;
same<string>(scanned, "ab3");
for await (const records of kv.watch(prefix, abortable)) if (records.get(`${key}n`)?.text === "3") break;

const staleOk: kvd.ReadOptions = { staleOk: true, ...abortable };
same<boolean | undefined>((await kv.get(key, staleOk))?.stale, false);
same<number>((await kv.getMany([key], staleOk)).length, 1);
for await (const each of kv.scan(key, staleOk)) same<boolean>(each.key.startsWith(key), true);
const watched: AsyncGenerator<kvd.Records, void> = kv.watch(prefix, staleOk);
for await (const records of watched) if (!records.stale) break;
same<boolean | undefined>(new KvdRecord(key, record.value, revision, null, true).stale, true);
export const connect = (text?: string): Client => text === undefined ? new Client() : new Client(text);

const leased: kvd.LeaseOptions = { ttlMs: 60_000, ...abortable };
const locked: kvd.LockOptions = { waitMs: 0, ...leased };
const fence: bigint = await kv.lock(`${key}lock`, async (held: kvd.Lock) => {
  same<boolean>(await kv.batch([held.check]), true);
  return held.fence;
}, locked);
same<boolean>(fence > 0n, true);
const lost: AbortSignal = await kv.grant(key, async (lease: kvd.Lease) => {
  await kv.put(`${key}leased`, "v", { lease: lease.id });
  same<boolean>(lease.lost.aborted, false);
  return lease.lost;
}, leased);
same<boolean>(lost.aborted, true);
same<KvdError | null>(await kv.register(`${key}web`, "v", (own: kvd.Registration) => own.problem, leased), null);

const failure: unknown = await kv.add(key).catch((error: unknown) => error);
if (!(failure instanceof KvdError)) throw new Error("a text was taken for a counter");
same<string>(failure.code, "not_a_number");
same<"not_applied" | "unknown" | null>(failure.outcome, "not_applied");
same<number>(new KvdError("code", "message", 503, "unknown").status, 503);
same<boolean>(await kv.delete(key, abortable), true);
console.log("passed");
