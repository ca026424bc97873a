// A worker of WorkQueueTests, as in docs/how-to/patterns.md. Arguments: the name of the run, and the URLs.

import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout } from "node:timers/promises";
import { Client, KvdError } from "../../../packaging/clients/kvd.mjs";

const [run, ...urls] = process.argv.slice(2);
const kv = new Client(urls);

async function handle(job) {
  const held = createServer().listen(`\0${run}-${job}-`.padEnd(108, "x"));
  await once(held, "listening").catch(() => {
    console.log("overlap", job);
    process.exit(1);
  });
  await setTimeout(30);
  await once(held.close(), "close");
  console.log("done", job);
}

async function work(lease) {
  for await (const records of kv.watch("{shop}/mail/")) {
    for (const job of records.values()) {
      const claim = `${job.key}/claim`;
      const put = { op: "put", key: claim, value: "", if_absent: true, lease: lease.id };
      if (job.lease || records.has(claim) || !await kv.batch([job.check, put])) continue;
      await handle(job.text);
      await kv.batch([{ op: "delete", key: job.key }, { op: "delete", key: claim }]);
    }
  }
}

for (;;) {
  await kv.grant("{shop}/mail/worker", work).catch(error => {
    if (!(error instanceof KvdError)) throw error;
  });
}
