// Runs the calls of drivers.py: one in each line of the input, with a line of output for each.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { inspect } from "node:util";
import { Client, KvdError } from "../../../packaging/clients/kvd.mjs";

const clients = new Map();
const open = new Map();
const copies = [];
const texts = result => Array.isArray(result) ? result.map(texts) : result?.text ?? result;

function hold(key, acquire) {
  return new Promise((resolve, reject) => {
    acquire(held => new Promise(release => {
      open.set(key, { held, release });
      resolve(true);
    })).catch(reject);
  });
}

async function call(urls, timeout, method, key, ...rest) {
  if (method === "set_environment") {
    for (const [name, text] of Object.entries(key)) {
      if (text === null) delete process.env[name];
      else process.env[name] = text;
    }
    return;
  }
  if (method === "set_clock_error") return void (Date.now = () => new Date().getTime() + key * 1000);
  const kv = clients.get(`${urls} ${timeout}`) ?? new Client(urls ?? undefined, { timeoutMs: timeout * 1000 });
  if (urls) clients.set(`${urls} ${timeout}`, kv);
  const ttlMs = rest[0] * 1000;
  switch (method) {
    case "lock": return hold(key, work => kv.lock(key, work, { ttlMs, waitMs: (rest[1] ?? 0) * 1000 }));
    case "grant": return hold(key, work => kv.grant(key, work, { ttlMs }));
    case "register": return hold(key, work => kv.register(key, "v", work, { ttlMs }));
    case "is_lost": return open.get(key).held.lost.aborted;
    case "has_problem": return open.get(key).held.problem !== null;
    case "release": return open.get(key).release();
    case "begin_gets": return key.forEach(each => {
      const stop = new AbortController();
      const result = kv.get(each, { signal: stop.signal })
        .catch(error => error === stop.signal.reason ? "cancelled" : Promise.reject(error));
      result.catch(() => {});
      open.set(each, { stop, result });
    });
    case "cancel_get": return open.get(key).stop.abort();
    case "end_get": return open.get(key).result;
    case "scan": {
      const records = [];
      for await (const record of kv.scan(key, { paged: rest[0] })) records.push(record);
      return records;
    }
    case "watch": {
      if (!open.has(key)) open.set(key, kv.watch(key));
      const { value: copy } = await open.get(key).next();
      const result = texts([...copy.values()]);
      // A caller may change its copy, and the watch must not.
      assert(copies.every(earlier => earlier.size === 0));
      copy.forEach(record => record.value.fill(0));
      copy.clear();
      copies.push(copy);
      return result;
    }
    default: return kv[method.replace(/_(.)/g, (_, letter) => letter.toUpperCase())](key, ...rest);
  }
}

createInterface({ input: process.stdin }).on("close", () => process.exit()).on("line", async line => {
  const [name, ...words] = JSON.parse(line);
  const answer = await call(...words).then(result => [texts(result), null], error => error instanceof KvdError
    ? [null, [error.code, error.message, error.status, error.outcome]] : [inspect(error), null]);
  console.log(JSON.stringify([name, ...answer]));
});
