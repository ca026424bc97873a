// Watches a prefix and contends for a lock. ScriptClient.cs reads what it prints.
import { setTimeout as sleep } from "node:timers/promises";

const [urls, prefix, key, clients] = process.argv.slice(2);
const { Client, KvdError } = await import(`${clients}/kvd.mjs`);
const client = new Client(urls.split(","));

/** Reports the time in which the lock was certainly not lost. */
async function hold(held) {
  const times = [];
  for (let left = Math.random() < 0.2 ? 200 : 5; left > 0; left--) {
    const now = process.hrtime.bigint();
    if (held.lost.aborted) break;
    times.push(now);
    await sleep(20);
  }
  if (times.length > 0) console.log(`held ${held.fence} ${times[0]} ${times.at(-1)} end`);
}

async function contend() {
  for (;;) {
    try {
      await client.lock(key, hold, { ttlMs: 6000 });
    } catch (error) {
      if (!(error instanceof KvdError)) throw error;
      await sleep(100);
    }
  }
}

async function watch() {
  for await (const records of client.watch(prefix)) {
    const words = [...records.values()].map(record => `${record.key}=${record.revision}=${record.text}`);
    console.log("copy", ...words, "end");
    await sleep(Math.random() * 300);
  }
}

await Promise.all([watch(), contend()]);
