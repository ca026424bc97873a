// Times the shipped Node client for ShippedClientScenario, which explains the arguments and the output.
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "./kvd.mjs";

const [connection, prefix] = process.argv.slice(2);
const [samples, contenders, seconds] = process.argv.slice(4).map(Number);
const clients = Array.from({ length: contenders }, () => new Client(connection));
const now = () => performance.now();
const median = (times) => times.sort((a, b) => a - b)[times.length >> 1];
const watched = `${prefix}watched`;
const [puts, locks, delays, holders] = [[], [], [], []];

async function arrivalOf(copies, value) {
  for (;;) {
    const { value: copy } = await copies.next();
    if (copy.get(watched).text === value) return now();
  }
}

async function contend(client, end) {
  while (now() < end) {
    await client.lock(`${prefix}lock`, async () => {
      if (now() >= end) return;
      holders.push(client);
      await sleep(1);
    });
  }
}

for (const client of clients) await client.put(watched, "");
for (let number = 0; number < samples; number++) {
  const start = now();
  await clients[0].put(`${prefix}${number}`, "v");
  const written = now();
  puts.push(written - start);
  locks.push((await clients[0].lock(`${prefix}${number}/lock`, now)) - written);
}

const watch = clients[1].watch(watched);
for (let number = 0; number < samples / 5; number++) {
  const arrival = arrivalOf(watch, `${number}`);
  await sleep(50);
  const start = now();
  await clients[0].put(watched, `${number}`);
  delays.push((await arrival) - start);
}
await watch.return();

const end = now() + 1000 * seconds;
await Promise.all(clients.map((client) => contend(client, end)));
const handoffs = holders.slice(1).filter((holder, before) => holder !== holders[before]).length;
console.log([...[puts, locks, delays].map(median), handoffs].join(" "));
