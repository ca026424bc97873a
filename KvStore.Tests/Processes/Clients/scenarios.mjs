// The scenarios of ClientLanguageTests. Arguments: the scenario, a key prefix, and the URLs.
// ClientStringTests passes only a dead URL, and has the connection string in the environment.

import assert from "node:assert/strict";
import { once } from "node:events";
import { inspect } from "node:util";
import { Client, KvdError } from "../../../packaging/clients/kvd.mjs";

const [scenario, prefix, ...urls] = process.argv.slice(2);
const cluster = urls.length > 1 ? urls : undefined;
// The tests choose the first URL: a dead one, or that of a primary.
if (cluster) Math.random = () => 0.5;
const kv = new Client(cluster, { timeoutMs: 60_000 });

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
  if (cluster) await assert.rejects(new Client([`${urls[1]}/wrong`]).get(key), { name: "KvdError", outcome: null });
}

/** The work of a lock that was lost must end with an error. */
const losing = locked => assert.rejects(locked, { code: "lease_gone" });

async function locks() {
  const key = `${prefix}{job}`;
  const first = await kv.lock(key, async held => {
    await assert.rejects(kv.lock(key, assert.fail, { waitMs: 3200 }), { code: "condition_failed" });
    assert(!held.lost.aborted && await kv.batch([held.check, { op: "add", key: `${key}runs` }]));
    return held;
  }, { ttlMs: 3000 });
  assert(first.lost.aborted);
  await losing(kv.lock(key, async held => {
    assert(held.fence > first.fence);
    assert(await kv.batch([held.check, { op: "delete", key }]));
    assert(!await kv.batch([held.check, { op: "add", key: `${key}runs` }]));
    if (!held.lost.aborted) await once(held.lost, "abort");
  }, { ttlMs: 3000, waitMs: 0 }));
  assert.equal((await kv.get(`${key}runs`)).text, "1");
}

async function eventually(condition) {
  while (!condition()) await new Promise(resolve => setTimeout(resolve, 20));
}

async function leases() {
  const name = `${prefix}{l}`;
  const keys = ["a", "b", "\udcff"].map(end => name + end);
  const ended = await kv.grant(name, async ({ id, lost }) => {
    await kv.put(keys[0], "a", { lease: id });
    assert(await kv.compareAndSet(keys[1], null, "b", { lease: id }));
    assert(await kv.batch([{ op: "put", key: keys[2], value: Uint8Array.of(255), lease: id }]));
    const records = await kv.getMany(Array(300).fill([...keys, name]).flat());
    assert.deepEqual(records.map(record => record && record.lease), Array(300).fill([id, id, id, null]).flat());
    assert.deepEqual(records[2], await kv.get(keys[2]));
    assert.deepEqual([records[2].key, records[2].value, await kv.getMany([])], [keys[2], Uint8Array.of(255), []]);
    assert(await kv.batch([records[0].check, records[2].check, { op: "delete", key: keys[1] }]));
    assert(!await kv.batch([records[0].check, records[1].check]));
    await assert.rejects(once(lost, "abort", { signal: AbortSignal.timeout(3200) }));
    assert.equal((await kv.get(keys[0])).lease, id);
    return { id, lost };
  }, { ttlMs: 3000 });
  assert(ended.lost.aborted && (await kv.scan(name).next()).done);
  await assert.rejects(kv.put(keys[0], "a", { lease: ended.id }), { code: "lease_gone", outcome: "not_applied" });

  await kv.register(name, "v".repeat(2000), async registration => {
    assert.deepEqual([(await kv.get(name)).text, registration.problem], ["v".repeat(2000), null]);
    await assert.rejects(kv.register(name, "other", assert.fail, { ttlMs: 2000 }), { code: "condition_failed" });
    await kv.put(name, "plain");
    await eventually(() => registration.problem?.code === "condition_failed");
    await assert.rejects(kv.register(name, "other", assert.fail), { message: /without a lease/ });
    await kv.delete(name);
    await eventually(() => registration.problem === null);
    assert.equal((await kv.get(name)).value.length, 2000);
  }, { ttlMs: 2000 });
  assert.equal(await kv.get(name), null);
}

async function stopping() {
  const key = `${prefix}lock`;
  await kv.lock(key, async held => {
    const stop = new AbortController();
    const { signal } = stop;
    const watch = kv.watch(prefix, { signal });
    await watch.next();
    const gets = Array.from({ length: 1000 }, () => kv.get(key, { signal }));
    const calls = [watch.next(), kv.lock(key, assert.fail, { signal }), kv.register(key, "v", assert.fail, { signal })];
    await gets[100];
    stop.abort(new Error("stop"));
    await Promise.all([...calls, gets[999]].map(call => assert.rejects(call, { message: "stop" })).concat(Promise.allSettled(gets)));
    assert(!held.lost.aborted && await kv.batch([held.check]));
  });
  const all = await Promise.all(Array.from({ length: 1000 }, () => kv.get(key)));
  assert(all.every(record => record === null));
  // Streams cancel through the iterator. No key changes, so a wait that went on would never end.
  for (const end of [watch => watch.return(), watch => assert.rejects(watch.throw(new Error("end")), /end/)]) {
    const watch = kv.watch(`${prefix}idle`, { signal: new AbortController().signal });
    await watch.next();
    const [waiting] = [watch.next(), await kv.get(key)];
    await end(watch);
    assert.deepEqual([(await waiting).done, (await watch.next()).done], [true, true]);
  }
  assert.equal(new KvdError("code").code, "code");
}

async function mistakes() {
  // Nothing listens there, so only the client can refuse these.
  const offline = new Client([urls[0]], { timeoutMs: 60_000 });
  const invalid = [
    offline.get(""), offline.getMany(["k", ""]), offline.put("k", "v", { ttlMs: 0 }), offline.put("k", "v", { lease: "1" }),
    offline.put("k", "v", { ttlMs: 5, lease: "0123456789abcdef" }), offline.compareAndSet("k", "1\r\nX: y", "v"),
    offline.add("k", 1.5), offline.add("k", 1, { max: 2n ** 63n }), offline.lock("k", assert.fail, { ttlMs: 15 }),
    offline.lock("k", assert.fail, { waitMs: NaN }), offline.batch([{ op: "putt", key: "k" }]),
    offline.batch([{ op: "put", key: "k" }]), offline.batch([{ op: "delete", kye: "k" }]),
    offline.batch([{ op: "put", key: "k", value: "v", ttl: 30 }]),
  ];
  await Promise.all(invalid.map(call => assert.rejects(call, { code: "invalid_request", outcome: "not_applied" })));
  const mistyped = [
    offline.lock("k"), offline.grant("k", { ttlMs: 3000 }), offline.register("k", assert.fail), offline.getMany("k"),
    offline.put("k", "v", { lease: undefined }), offline.get("k", { signal: new AbortController() }),
  ];
  await Promise.all(mistyped.map(call => assert.rejects(call, TypeError)));
  assert.throws(() => new Client(urls, { ca: "ca.pem" }), /not the name of a file/);
  for (const name of ["if_absent", "if_present"]) {
    await assert.rejects(kv.batch([{ op: "delete", key: `${prefix}none`, [name]: false }]), /no condition/);
  }
  await assert.rejects(kv.batch(Array.from({ length: 20 }, (_, n) => ({ op: "delete", key: `k${n}` }))), /hash tag/);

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
  if (cluster) {
    const distrusting = new Client([urls[1].replace("http", "https")], { timeoutMs: 3000 });
    await assert.rejects(distrusting.put(key, "v"), { outcome: "not_applied", message: /NODE_EXTRA_CA_CERTS/ });
  } else {
    const host = process.env.KVCTL_ENDPOINTS.split(",")[1];
    for (const scheme of ["http", "https"]) {
      await assert.rejects(new Client([`${scheme}://${host}`], { timeoutMs: 2000 }).get(key), /usually 7402/);
    }
  }
  assert.equal((await kv.get(key)).text, "1");
  assert(!(await kv.scan("").next()).done);

  const hides = advice => error => advice.test(error.message) && !inspect(error).includes("SECRET");
  assert.throws(() => new Client([urls[0], "http://shop:SECRET@127.0.0.1:1"]), hides(/token/));
  assert.throws(() => new Client(["http://shop:SECRET/a@127.0.0.1:1"]), hides(/such as/));
  assert.throws(() => new Client(urls, { token: "SECRET\nmore" }), hides(/one line/));

  const keys = [`${prefix}odd/\u{1f4a9}`, `${prefix}odd/\udcff`];
  for (const odd of keys) await kv.put(odd, "\u{1f4a9}");
  assert.deepEqual([...(await kv.watch(`${prefix}odd/`).next()).value.keys()], keys);
}

/** The test rotates the connection string, and ends the old one. */
async function retired() {
  await losing(kv.lock(prefix, async held => {
    const watch = kv.watch(`${prefix}none`);
    await watch.next();
    await Promise.all([ready(), assert.rejects(watch.next(), { code: "unauthorized" })]);
    if (!held.lost.aborted) await once(held.lost, "abort");
  }));
  await assert.rejects(kv.get(prefix), /kvctl token/);
}

/** The test stops two nodes, and starts them after the second line. */
async function stale() {
  const next = async items => (await items.next()).value;
  const options = { staleOk: true };
  const keys = Array.from({ length: 20 }, (_, number) => prefix + number);
  for (const key of keys) await kv.put(key, "v");
  assert(!(await next(kv.watch(prefix, options))).stale && !(await kv.get(keys[0], options)).stale);
  await ready();
  const watch = kv.watch(prefix, options);
  const first = await next(watch);
  assert(first.stale && first.size === 20 && (await next(kv.watch(`${prefix}none`, options))).stale);
  const { key } = (await kv.getMany(keys, options)).find(record => record.stale);
  assert((await kv.get(key, options)).stale && (await next(kv.scan(prefix, options))).stale);
  await assert.rejects(new Client(cluster, { timeoutMs: 3000 }).get(key), { code: /no_quorum|deadline_exceeded/ });
  console.log("stale");
  const current = await next(watch);
  assert(current.size === 20 && !current.stale && !current.get(key).stale);
}

async function outage() {
  const impatient = new Client(cluster, { timeoutMs: 500 });
  let start;
  await losing(kv.lock(`${prefix}other`, () => impatient.lock(prefix, async held => {
    // With TLS, only an open connection carries a request to a node that hangs. No renewal takes this one.
    const writer = new Client(cluster, { timeoutMs: 2000 });
    await writer.get(prefix);
    await ready();
    await assert.rejects(writer.put(`${prefix}k`, "v"), { outcome: "unknown" });
    if (!held.lost.aborted) await once(held.lost, "abort");
    start = performance.now();
    const code = cluster ? "connection_lost" : /connection_lost|unreachable/;
    await assert.rejects(kv.lock(prefix, assert.fail, { waitMs: 500 }), { code });
  }, { ttlMs: 3000 })));
  // The wait may take 1.5 s, and the releases 0.5 s and 2 s. The rest is for a busy machine.
  assert(performance.now() - start < 6000);
}

await { orders, data, locks, leases, stopping, mistakes, retired, stale, outage }[scenario]();
