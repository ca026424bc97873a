// Times one kind of call for CallsPart, which explains the arguments and the output.
import { createRequire } from "node:module";
import { Client } from "./kvd.mjs";

const [url, verb, count] = process.argv.slice(2);
const pick = (limit) => Math.floor(Math.random() * limit);
const folder = () => `s/${String(pick(1000)).padStart(3, "0")}/`;

// Unlike an import, require finds ioredis through NODE_PATH.
const valkey = url.startsWith("redis:") ? new (createRequire(import.meta.url)("ioredis"))(url) : null;
const client = valkey ? null : new Client([url]);
const read = valkey ? (key) => valkey.get(key) : async (key) => (await client.get(key)).text;
const get = async () => (await read(`${folder()}${pick(10)}`)).length === 256;
const calls = {
  get,
  get64: async () => (await Promise.all(Array.from({ length: 64 }, get))).every(Boolean),
  list: async () => (await Array.fromAsync(client.scan(folder()))).length === 10,
};

let start;
for (let half = 0; half < 2; half++) {
  start = process.cpuUsage();
  for (let done = 0; done < Number(count); done++) if (!(await calls[verb]())) throw new Error("a value is missing");
}
const { user, system } = process.cpuUsage(start);
console.log((user + system) / Number(count));
process.exit();
