// The scenarios of ClientLanguageTests. Arguments: the scenario, a key prefix, and the URLs.

import assert from "node:assert/strict";
import { once } from "node:events";
import { inspect } from "node:util";
import { Client } from "../../../packaging/clients/kvd.mjs";

const [scenario, prefix, ...urls] = process.argv.slice(2);
const kv = new Client(urls, { timeoutMs: 60_000 });

async function ready() {
  console.log("ready");
  await once(process.stdin, "data");
  process.stdin.destroy();
}

async function until(watch, condition) {
  for await (const records of watch) if (condition(records)) return;
}

async function orders() {
  const watch = kv.watch(prefix);
  await watch.next();
  const soldOut = until(watch, records => records.get(prefix).text === "0");
  await ready();
  const results = await Promise.all(Array.from({ length: 160 }, () => kv.add(prefix, -1, { min: 0 })));
  console.log(results.filter(left => left !== null).join(" "));
  await soldOut;
}

async function data() {
  const key = `${prefix}a b+/../ü?&%`;
  const binary = Uint8Array.of(255, 0);
  assert.equal(await kv.get(key), null);
  assert(await kv.compareAndSet(key, null, binary) && !await kv.compareAndSet(key, null, "b"));
  const first = await kv.get(key);
  assert.deepEqual(first.value, binary);
  assert.deepEqual((await kv.scan(prefix).next()).value, first);
  assert(await kv.compareAndSet(key, first.revision, "ü") && !await kv.compareAndSet(key, first.revision, "c"));
  assert.equal((await kv.get(key)).text, "ü");
  await assert.rejects(kv.add(key), { code: "not_a_number", outcome: "not_applied" });
  assert(await kv.delete(key) && !await kv.delete(key));
  for (const sum of [2, 4, null]) assert.equal(await kv.add(key, 2, { max: 4 }), sum);
  assert.equal(await kv.add(key, Number.MAX_SAFE_INTEGER - 4, { max: null }), Number.MAX_SAFE_INTEGER);
  for (const sum of [2n ** 53n, 2n ** 53n + 1n]) assert.equal(await kv.add(key), sum);
  assert(await kv.batch([{ op: "add", key, value: -(2n ** 54n), min: -(2n ** 53n), ttl: undefined }]));
  assert.equal(await kv.add(key, undefined, {}), 2 - 2 ** 53);

  await kv.put(key, "", { ttlMs: 200 });
  await until(kv.watch(key), records => records.size === 0);
  const signal = AbortSignal.timeout(100);
  await assert.rejects(until(kv.watch(key, { signal }), () => false), { name: "TimeoutError" });

  // These fill more than one page.
  for (const letter of "ABCDEF") await kv.put(`${prefix}large/${letter}`, letter.repeat(1_000_000));
  const watch = kv.watch(`${prefix}large/`);
  assert.equal([...(await watch.next()).value.values()].map(record => record.text[0]).join(""), "ABCDEF");
  await kv.delete(`${prefix}large/F`);
  assert.equal((await watch.next()).value.size, 5);

  const alone = new Client([urls[0]], { timeoutMs: 1000 });
  await assert.rejects(alone.put(key, "v"), { code: "unreachable", outcome: "not_applied" });
  await assert.rejects(new Client([`${urls[1]}/wrong`]).get(key), { name: "KvdError", outcome: null });
}

async function locks() {
  const key = `${prefix}{job}`;
  const first = await kv.lock(key, async held => {
    await assert.rejects(kv.lock(key, assert.fail, { waitMs: 3200 }), { code: "condition_failed" });
    assert(!held.lost.aborted && await kv.batch([held.check, { op: "add", key: `${key}runs` }]));
    return held;
  }, { ttlMs: 3000 });
  assert(first.lost.aborted);
  await kv.lock(key, async held => {
    assert(held.fence > first.fence);
    await kv.delete(key);
    assert(!await kv.batch([held.check, { op: "add", key: `${key}runs` }]));
    if (!held.lost.aborted) await once(held.lost, "abort");
  }, { ttlMs: 3000, waitMs: 0 });
  assert.equal((await kv.get(`${key}runs`)).text, "1");
}

async function mistakes() {
  const key = `${prefix}k`;
  await kv.put(key, "1");
  const calls = [
    kv.put(key, "v", { ttl: 500 }), kv.put(key, "v", 500), kv.put(key, { a: 1 }), kv.put(key), kv.put(key, "\ud800"),
    kv.put({}, "v"), kv.add(key, -1, 0), kv.add(key, { min: 0 }), kv.lock(key, assert.fail, { wait: 200 }),
    kv.scan().next(), kv.scan(null).next(), kv.watch().next(), kv.get(), kv.delete(null), kv.add(key, undefined),
    kv.add(key, null), kv.add(key, -5, { min: undefined }), kv.batch(), kv.batch([undefined]),
    ...["if_version", "if_absent", "if_present"].map(name => kv.batch([{ op: "delete", key, [name]: undefined }])),
    ...["value", "min", "max"].map(name => kv.batch([{ op: "add", key, [name]: undefined }])),
  ];
  await Promise.all(calls.map(call => assert.rejects(call, TypeError)));
  await assert.rejects(kv.lock(key, assert.fail), { code: "condition_failed", message: /not a lock/ });
  const distrusting = new Client([urls[1].replace("http", "https")], { timeoutMs: 3000 });
  await assert.rejects(distrusting.put(key, "v"), { outcome: "not_applied", message: /NODE_EXTRA_CA_CERTS/ });
  assert.equal((await kv.get(key)).text, "1");
  assert(!(await kv.scan("").next()).done);

  const hides = advice => error => advice.test(error.message) && !inspect(error).includes("SECRET");
  assert.throws(() => new Client([urls[1], "http://shop:SECRET@127.0.0.1:1"]), hides(/token/));
  assert.throws(() => new Client(["http://shop:SECRET/a@127.0.0.1:1"]), hides(/such as/));
  assert.throws(() => new Client(urls, { token: "SECRET\nmore" }), hides(/one line/));

  const keys = [`${prefix}odd/\u{1f4a9}`, `${prefix}odd/\udcff`];
  for (const odd of keys) await kv.put(odd, "\u{1f4a9}");
  assert.deepEqual([...(await kv.watch(`${prefix}odd/`).next()).value.keys()], keys);
}

async function outage() {
  const impatient = new Client(urls, { timeoutMs: 500 });
  let start;
  await kv.lock(`${prefix}other`, () => impatient.lock(prefix, async held => {
    await ready();
    await assert.rejects(impatient.put(`${prefix}k`, "v"), { outcome: "unknown" });
    start = performance.now();
    await assert.rejects(kv.lock(prefix, assert.fail, { waitMs: 500 }), { code: "connection_lost" });
    if (!held.lost.aborted) await once(held.lost, "abort");
  }, { ttlMs: 3000 }));
  // One attempt with the timeout of `kv`, to acquire or to release, would take 25 s.
  assert(performance.now() - start < 20_000);
}

await { orders, data, locks, mistakes, outage }[scenario]();
