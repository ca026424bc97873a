// ClientPackageTests compiles this. Each line after a directive must fail to compile.

import { Client, type Operation } from "kvd-client";

const kv = new Client(["http://127.0.0.1:7402"]);
const record = await kv.get("k");
const operations: Operation[] = [
  { op: "put", key: "k", value: new Uint8Array(1), ttlMs: 5, if_absent: true },
  { op: "put", key: "k", value: "v", lease: "0123456789abcdef" },
  { op: "add", key: "k", value: -1n, min: 0 },
  { op: "delete", key: "k", if_version: "1" },
  // @ts-expect-error
  { op: "putt", key: "k", value: "v" },
  // @ts-expect-error
  { op: "put", kye: "k", value: "v" },
  // @ts-expect-error
  { op: "put", key: "k" },
  // @ts-expect-error
  { op: "put", key: "k", value: 5 },
  // @ts-expect-error
  { op: "put", key: "k", value: "v", if_absnt: true },
  // @ts-expect-error
  { op: "put", key: "k", value: "v", if_absent: true, if_version: "1" },
  // @ts-expect-error
  { op: "put", key: "k", value: "v", ttl: "1s", lease: "0123456789abcdef" },
  // @ts-expect-error
  { op: "delete", key: "k", value: "v" },
  // @ts-expect-error
  { op: "check", key: "k" },
  // @ts-expect-error
  { op: "delete", key: "k", if_present: false },
  { op: "put", key: "k", value: "v", keep_ttl: true },
  { op: "expire", key: "k", ttlMs: 5 },
  { op: "persist", key: "k", if_version: "1" },
  // @ts-expect-error
  { op: "expire", key: "k" },
  // @ts-expect-error
  { op: "put", key: "k", value: "v", keep_ttl: true, ttlMs: 5 },
];
const fence: bigint = await kv.lock("k", async held => await kv.batch([held.check, ...operations]) ? held.fence : 0n);
// @ts-expect-error
await kv.put("k", record.text);
// @ts-expect-error
await kv.put("k", `${fence}`, { ttl: 5 });
for await (const records of new Client().watch("k", { staleOk: true })) console.log(records.stale, record?.stale);
// @ts-expect-error
await new Client("kvd://").lock("k", () => {}, { staleOk: true });
const revision: string = await kv.put("k", "v", { keepTtl: true });
// @ts-expect-error
const refused: string = await kv.put("k", revision, { ifAbsent: true });
// @ts-expect-error
await kv.expire("k", 60);
const { records, cursor } = await kv.page("k", { start: "k1", limit: 20, keysOnly: true });
await kv.page("k", { cursor });
const expiry: Date | null = records[0].expiresAt;
console.log(expiry, (await kv.getJson<{ name: string }>("k"))?.name, (await kv.execute(operations))?.[0].sum);
