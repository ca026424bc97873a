// Pages, expiries, conditions and results. Arguments: "new" or "old" for the nodes' level, a prefix, and the URLs.

import assert from "node:assert/strict";
import { Client } from "../../../packaging/clients/kvd.mjs";

const [level, root, ...urls] = process.argv.slice(2);
const kv = new Client(urls, { timeoutMs: 60_000 });
const HOUR = { ttlMs: 3_600_000 };
const hoursLeft = async key => Math.round(((await kv.get(key)).expiresAt - Date.now()) / HOUR.ttlMs);
const revisionOf = async key => (await kv.get(key)).revision;
const scan = (prefix, options) => Array.fromAsync(kv.scan(prefix, options));

async function pages(prefix) {
  const keys = Array.from({ length: 25 }, (_, number) => prefix + String(number).padStart(2, "0"));
  for (const key of keys) await kv.put(key, key);
  await kv.delete(...keys.splice(7, 1));
  const first = await kv.page(prefix, { start: keys[5], limit: 10 });
  assert.deepEqual(first.records.map(record => record.text), keys.slice(5, 15));
  const last = await kv.page(prefix, { start: keys[5], limit: 20, cursor: first.cursor, keysOnly: true });
  assert.deepEqual(last.records.map(record => record.key + record.text), keys.slice(15));
  assert.deepEqual([last.cursor, last.records[0].revision], [null, await revisionOf(keys[15])]);
  assert.deepEqual(await kv.page(`${prefix}none`), { records: [], cursor: null });
  assert.equal((await kv.page(prefix, { start: "", cursor: null })).records.length, 24);
  assert.deepEqual((await scan(prefix, { start: keys[20], limit: 3 })).map(record => record.key), keys.slice(20, 23));
  assert.deepEqual((await scan(prefix, { keysOnly: true })).map(record => record.text), Array(24).fill(""));
  await assert.rejects(kv.page(prefix, { cursor: "wrong" }), { code: "invalid_request" });
}

/** The node ends its page before the limit. */
async function largePages(prefix) {
  for (const name of "01234567") await kv.put(prefix + name, new Uint8Array(1 << 20));
  const { records, cursor } = await kv.page(prefix, { limit: 7 });
  const rest = await kv.page(prefix, { cursor });
  assert.deepEqual([records, rest.records].map(part => part.map(({ key }) => key.at(-1)).join("")), ["0123456", "7"]);
  assert.equal(records[0].value.buffer.byteLength, 1 << 20);
}

async function expiries(prefix) {
  const key = `${prefix}k`;
  const revision = await kv.put(key, "1", HOUR);
  const { expiresAt } = await kv.get(key);
  const copies = [
    ...await kv.getMany([key]), ...await scan(prefix), ...(await kv.page(prefix, { keysOnly: true })).records,
    ...(await kv.watch(prefix).next()).value.values(),
  ];
  assert.deepEqual([await hoursLeft(key), ...copies.map(copy => copy.expiresAt)], [1, ...Array(4).fill(expiresAt)]);
  assert(await kv.compareAndSet(key, revision, "2") && !await kv.compareAndSet(key, revision, "3"));
  assert.partialDeepStrictEqual(await kv.get(key), { value: Uint8Array.of(50), expiresAt });
  assert(await kv.compareAndSet(key, await revisionOf(key), "3", { ttlMs: 7_200_000 }) && await hoursLeft(key) === 2);
  for (const options of [{ keepTtl: false }, {}]) {
    assert(await kv.compareAndSet(key, await revisionOf(key), "4", options) && (await kv.get(key)).expiresAt === null);
  }
  assert(!await kv.compareAndSet(`${prefix}none`, revision, "v"));
}

async function newCalls(prefix) {
  const [key, absent] = [`${prefix}{t}k`, `${prefix}{t}absent`];
  const revision = await kv.put(key, "1");
  assert(await kv.expire(key, HOUR) && await hoursLeft(key) === 1);
  const record = await kv.get(key);
  assert(record.text === "1" && record.revision !== revision);
  assert(await kv.put(key, "2", { keepTtl: true }) && await kv.batch([{ op: "put", key, value: "3", keep_ttl: true }]));
  assert.partialDeepStrictEqual(await kv.get(key), { value: Uint8Array.of(51), expiresAt: record.expiresAt });
  assert(await kv.persist(key) && await kv.persist(key) && (await kv.get(key)).expiresAt === null);
  assert(await kv.batch([{ op: "expire", key, ...HOUR }]) && await hoursLeft(key) === 1);
  assert(!await kv.batch([{ op: "delete", key }, { op: "persist", key: absent }]) && await kv.get(key));
  assert(!await kv.expire(absent, HOUR) && !await kv.persist(absent) && await kv.get(absent) === null);
  await kv.grant(key, async ({ id }) => {
    assert(await kv.compareAndSet(key, await kv.put(key, "v", { lease: id }), "w") && (await kv.get(key)).lease === id);
    await assert.rejects(kv.expire(key, HOUR), { code: "condition_failed" });
  }, HOUR);
}

async function oldCalls(prefix) {
  const key = `${prefix}{t}k`;
  const revision = await kv.put(key, "1", HOUR);
  const refused = (call, message) => assert.rejects(call, { code: "invalid_request", outcome: "not_applied", message });
  await refused(kv.expire(key, HOUR), /upgrade/);
  await refused(kv.persist(prefix), /upgrade/);
  await refused(kv.put(key, "2", { keepTtl: true }), /keep_ttl|upgrade/);
  await refused(kv.batch([{ op: "put", key, value: "2", keep_ttl: true }]), /keep_ttl|upgrade/);
  await refused(kv.batch([{ op: "expire", key, ...HOUR }]), /expire|upgrade/);
  assert.equal(await revisionOf(key), revision);
  await kv.grant(key, async ({ id }) => {
    await refused(kv.compareAndSet(key, await kv.put(key, "v", { lease: id }), "w"), /keep_ttl|upgrade/);
  }, HOUR);
}

async function conditionsAndJson(key) {
  assert.deepEqual([await kv.put(key, "1", { ifPresent: true }), await kv.getJson(key)], [null, null]);
  assert.equal(await kv.put(key, "1", { ifAbsent: true }), await revisionOf(key));
  assert.equal(await kv.put(key, "2", { ifAbsent: true }), null);
  const value = { name: "Zoë \udcff", cart: [1, null] };
  assert(await kv.putJson(key, value, { ...HOUR, ifPresent: true }) && await hoursLeft(key) === 1);
  assert.deepEqual([await kv.getJson(key), (await kv.get(key)).json()], [value, value]);
  await kv.put(key, "no JSON");
  await assert.rejects(kv.getJson(key), error => error instanceof SyntaxError && error.message.includes(key));
}

async function results(prefix) {
  const [a, b, c] = [..."abc"].map(name => `${prefix}{t}${name}`);
  await kv.put(c, Uint8Array.of(255));
  const done = await kv.execute([
    { op: "add", key: a, value: 2n ** 60n }, { op: "add", key: b, value: 0 }, { op: "delete", key: c, print_old: true },
  ]);
  const expected = [[2n ** 60n, null], [0, null], [null, Uint8Array.of(255)]];
  assert.deepEqual(done.map(({ sum, previous }) => [sum, previous]), expected);
  assert.equal(done[0].revision, await revisionOf(a));
  assert.equal(await kv.execute([{ op: "add", key: b, max: 0 }]), null);
}

async function oddKeys(prefix) {
  const keys = ["\0\n\x7f", " +%", '"', "\\x41", "ü", "\u{1f600}", "\udcff"].map(end => prefix + end);
  const records = [];
  for (const key of keys) records.push(await kv.put(key, "v") && await kv.get(key));
  assert.deepEqual(records.map(record => record.key), keys);
  assert.deepEqual([await kv.getMany(keys), await scan(prefix)], [records, records]);
  assert.deepEqual(await Promise.all([...keys, ...keys].map(key => kv.get(key))), [...records, ...records]);
}

async function mistakes(key) {
  const invalid = [
    kv.put(key, "v", { ...HOUR, keepTtl: true }), kv.put(key, "v", { ifAbsent: true, ifPresent: true }),
    kv.expire(key, { ttlMs: 0 }), kv.page(key, { limit: 0 }), kv.page(key, { cursor: "" }),
    kv.batch([{ op: "expire", key }]), kv.compareAndSet(key, "*", "v"),
  ];
  await Promise.all(invalid.map(call => assert.rejects(call, { code: "invalid_request" })));
  const mistyped = [
    kv.expire(key, 60), kv.expire(key), kv.put(key, "v", { ifAbsent: undefined }), kv.put(key, "v", { NX: true }),
    kv.compareAndSet(key, null, "v", { ifAbsent: true }), kv.putJson(key, undefined), kv.page(key, { limit: "5" }),
    scan(key, { keysOnly: "no" }),
  ];
  await Promise.all(mistyped.map(call => assert.rejects(call, TypeError)));
  assert.equal(await kv.get(key), null);
}

const ofLevel = { new: newCalls, old: oldCalls }[level];
for (const check of [pages, largePages, expiries, ofLevel, conditionsAndJson, results, oddKeys, mistakes]) {
  await check(`${root}node/${check.name}/`);
}
