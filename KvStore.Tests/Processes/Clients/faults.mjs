// The Node scenarios of ClientFaultTests. Arguments: the scenario, the port of a node's API, and its authority.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import dns from "node:dns";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import os from "node:os";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Client } from "../../../packaging/clients/kvd.mjs";

const [scenario, port, caFile] = process.argv.slice(2);
const urls = [`http://127.0.0.1:${port}`];
const ca = readFileSync(caFile);
const kv = new Client(urls, { timeoutMs: 60_000 });
const key = randomUUID();

/** Passes bytes to and from the node. It first awaits `onPart` with each part. */
async function startRelay(onPart = () => {}) {
  const open = new Set();
  const pass = (source, target) => {
    let passed = Promise.resolve();
    const inOrder = step => { passed = passed.then(step); };
    source.on("error", () => target.destroy()).on("end", () => inOrder(() => target.end()));
    source.on("data", part => inOrder(async () => {
      await onPart(String(part), source);
      target.write(part);
    }));
  };
  const server = net.createServer({ allowHalfOpen: true }, client => {
    const node = net.connect({ host: "127.0.0.1", port, allowHalfOpen: true });
    open.add(client.on("end", () => open.delete(client)));
    pass(client, node);
    pass(node, client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, open, url: `http://127.0.0.1:${server.address().port}` };
}

async function until(condition) {
  for (const signal = AbortSignal.timeout(20_000); !condition();) await setTimeout(10, null, { signal });
}

/** Holds a lock through a fault, for longer than it would last without a renewal. */
function keepsLock(client, fault) {
  return client.lock(key, async ({ lost }) => {
    await fault();
    await setTimeout(4200, null, { signal: lost });
  }, { ttlMs: 6000 });
}

async function slowLookups() {
  const relay = await startRelay();
  // The client then begins with the first URL.
  Math.random = () => 0.5;
  const real = dns.lookup;
  let delayMs = 0;
  dns.lookup = (_, ...rest) => setTimeout(delayMs).then(() => real("127.0.0.1", ...rest));
  const named = [relay.url, ...urls].map(url => url.replace("127.0.0.1", "localhost"));
  let read;
  await keepsLock(new Client(named), () => {
    delayMs = 4000;
    relay.server.close();
    for (const socket of relay.open) socket.destroy();
    read = new Client([`https://localhost:${port}`], { ca, timeoutMs: 6000 }).get(key);
  });
  await read;
}

/** Only the first attempt gets a connection. */
async function untrustedCertificate() {
  const relay = await startRelay(() => void relay.server.close());
  const client = new Client([relay.url.replace("http", "https")], { timeoutMs: 6000 });
  await assert.rejects(client.put(key, "v"), { outcome: "not_applied", message: /NODE_EXTRA_CA_CERTS/ });
}

async function firewall() {
  let dropped = [];
  const relay = await startRelay((_, socket) => dropped.includes(socket) && new Promise(() => {}));
  const idle = await startRelay();
  await new Client([idle.url]).get(key);
  assert.equal(idle.open.size, 1);
  const client = new Client([relay.url]);
  await keepsLock(client, async () => {
    await Promise.all(Array.from({ length: 20 }, () => client.get(key)));
    dropped = [...relay.open];
  });
  await until(() => idle.open.size === 0);
}

/** Never releases. */
function hold(method, ttlMs, ...rest) {
  return new Promise(resolve => kv[method](randomUUID(), ...rest, held => new Promise(() => resolve(held)), { ttlMs }));
}

/** Each way to ask has its own holder, because the first question aborts the signal. */
async function allNotice(ttlMs, pause) {
  const methods = ["lock", "lock", "grant", "lock"];
  const signals = (await Promise.all(methods.map(method => hold(method, ttlMs)))).map(held => held.lost);
  const registration = await hold("register", ttlMs, "v");
  const event = once(signals[3], "abort", { signal: AbortSignal.timeout(20_000) });
  assert(signals.every(lost => lost instanceof AbortSignal && !lost.aborted) && registration.problem === null);
  await pause();
  assert(signals[0].aborted && signals[1].reason);
  assert.throws(() => signals[2].throwIfAborted(), { name: "AbortError" });
  assert.equal(registration.problem.code, "deadline_exceeded");
  await event;
}

async function blockedLoop() {
  const impatient = new Client(urls, { timeoutMs: 3000 });
  let locked;
  await allNotice(3000, async () => {
    await impatient.get(key);
    // The answer arrives while the loop is blocked, and so does the end of the attempt's time.
    locked = impatient.lock(key, () => true, { waitMs: 0 });
    await setImmediate();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100);
  });
  assert(await locked);
}

function suspend() {
  return allNotice(600_000, () => {
    const real = os.uptime;
    os.uptime = () => real() + 3600;
    syncBuiltinESMExports();
  });
}

async function cancellation() {
  const untilFree = () => kv.lock(key, () => {}, { waitMs: 20_000 });
  const secure = new Client([`https://127.0.0.1:${port}`], { ca });
  for (let ms = 0, hasRun = false; !hasRun; ms = Math.floor(ms * 1.3) + 1) {
    const signal = AbortSignal.timeout(ms);
    hasRun = await secure.lock(key, () => true, { ttlMs: 600_000, signal }).catch(e => assert.equal(e, signal.reason));
    await untilFree();
  }

  for (const hasWaited of [false, true]) {
    const stop = new AbortController();
    let isWaiting = false;
    let refused;
    const relay = await startRelay(async part => {
      isWaiting ||= /wait=\d{4}/.test(part);
      if (!part.includes("kvd.lease/1")) return;
      stop.abort();
      await refused;
    });
    const begin = () => {
      const locked = new Client([relay.url]).lock(key, assert.fail, { ttlMs: 600_000, signal: stop.signal });
      refused = assert.rejects(locked, { name: "AbortError" });
      return until(() => isWaiting === hasWaited);
    };
    await (hasWaited ? kv.lock(key, begin) : begin());
    await refused;
    await untilFree();
  }
}

await { slowLookups, untrustedCertificate, firewall, blockedLoop, suspend, cancellation }[scenario]();
process.exit();
