// Uses the deltas of watches and the lock queues of 0.7.0. Arguments: the scenario, a key prefix, and the URLs.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Client } from "../../../packaging/clients/kvd.mjs";

const [scenario, prefix, , ...urls] = process.argv.slice(2);
const kv = new Client(urls, { timeoutMs: 60_000 });

// Each step is one batch, in which null deletes.
const steps = [
  Object.fromEntries(Array.from({ length: 20 }, (_, number) => [`k${10 + number}`, "unchanged"])),
  { m: "1" }, { m: "2" }, { a: "first", z: "last" }, { k15: null, k16: "changed", b: "" }, { a: null, z: null },
  { k15: "again" },
];

async function deltas() {
  const folder = `${prefix}{node}/`;
  const watch = kv.watch(folder);
  const state = {};
  assert.equal((await watch.next()).value.size, 0);
  for (const step of steps) {
    // A node sends deltas only from states that it has seen during a wait. So the watch gets time to wait.
    const update = watch.next();
    await setTimeout(100);
    assert(await kv.batch(Object.entries(step).map(([name, value]) =>
      value === null ? { op: "delete", key: folder + name } : { op: "put", key: folder + name, value })));
    Object.assign(state, step);
    const names = Object.keys(state).filter(name => state[name] !== null).sort();
    const { value: records } = await update;
    assert.deepEqual(
      [...records].map(([key, record]) => [key, record.text]), names.map(name => [folder + name, state[name]]));
    // The copy belongs to the program, so the next delta must not build on it.
    records.clear();
  }
  await watch.return();
}

// Each waiter gets the lock once, and alone. The order of arrival is not a promise.
async function queue() {
  const key = `${prefix}{job}`;
  const fences = [];
  const takeTurn = () => kv.lock(key, async held => {
    fences.push(held.fence);
    assert(await kv.batch([held.check, { op: "add", key: `${key}runs` }]));
    await setTimeout(20);
    assert.equal(fences.at(-1), held.fence);
  }, { waitMs: 60_000 });

  const waiters = await kv.lock(key, async () => {
    const started = Array.from({ length: 4 }, takeTurn);
    // A waiter that gives up must not hold up the others.
    await assert.rejects(kv.lock(key, assert.fail, { waitMs: 300 }), { code: "condition_failed" });
    assert.deepEqual(fences, []);
    return started;
  });
  await Promise.all(waiters);
  assert(fences.every((fence, turn) => turn === 0 || fence > fences[turn - 1]));
  assert.equal((await kv.get(`${key}runs`)).text, "4");
  assert.equal(await kv.get(key), null);
}

await { deltas, queue }[scenario]();
