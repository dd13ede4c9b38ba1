/** `node ingress-probe.ts READY_FILE NAME STATUS ADDRESS...`: prints the time at which the last of the hosts responds with STATUS. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import { setTimeout } from "node:timers/promises";

const [ready, name, status, ...addresses] = process.argv.slice(2);

async function statusOn(host: string): Promise<number> {
  const [response] = await once(get({ host, headers: { host: name }, agent: false }), "response");
  return response.resume().statusCode;
}

await Promise.all(addresses.map(statusOn));
writeFileSync(ready, "");
await Promise.all(
  addresses.map(async (host) => {
    while ((await statusOn(host)) !== Number(status)) await setTimeout(10);
  }),
);
console.log(Date.now());
