/** `etcdctl check datascale`: how much more memory a server takes with so many keys. */
import { get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { text as readText } from "node:stream/consumers";
import { messageOf } from "../../../../base/errors.ts";
import type { Call, Handler } from "../command.ts";
import { Told } from "../exit.ts";
import { type Target, targetOf, withScheme, withTarget } from "../servers.ts";
import { putMany, refuseKeys, sayRefusals, sizeOf, telling, tidyUp } from "./load.ts";

const sizes = {
  s: { keys: 10_000, clients: 50 },
  m: { keys: 100_000, clients: 200 },
  l: { keys: 1_000_000, clients: 500 },
  xl: { keys: 3_000_000, clients: 1000 },
};
/** Half of them the key's. */
const keyValueBytes = 1024;
const metric = "process_resident_memory_bytes";

export const handleDataScale: Handler = async (call) => {
  const { given, terminal } = call;
  const { keys, clients } = sizeOf(call, sizes);
  const prefix = given.text("prefix");
  const all = await targetOf(call);
  const target = { ...all, endpoints: all.endpoints.slice(0, 1) };
  await withTarget(call, target, (servers) => refuseKeys(servers, prefix));
  const before = await memoryOf(call, target, "before");
  terminal.out(
    `Start data scale check for work load [${keys} key-value pairs, ${keyValueBytes} bytes per key-value, ${clients} concurrent clients].\n`,
  );
  let left = keys;
  const half = keyValueBytes / 2;
  const next = async (): Promise<boolean> => left-- > 0;
  const outcome = await telling(
    call,
    () => `${keys - Math.max(left, 0)} of ${keys} keys`,
    putMany(call, target, prefix, { clients, keyBytes: half, valueBytes: half, next }),
  );
  const after = await memoryOf(call, target, "after");
  await tidyUp(call, target, prefix);
  if (!sayRefusals(call, outcome)) throw new Told();
  const megabytes = ((after - before) / 1024 / 1024).toFixed(2);
  terminal.out(`PASS: Approximate system memory used : ${megabytes} MB.\n`);
};

/** From the server's metrics. Throws Told, having said so, if they do not tell. */
async function memoryOf({ terminal }: Call, target: Target, when: string): Promise<number> {
  try {
    const text = await metricsOf(target);
    const found = new RegExp(`^${metric} (\\S+)$`, "m").exec(text);
    if (found) return Number(found[1]);
    terminal.out(`could not find: ${metric}\n`);
  } catch (error) {
    terminal.out(`fetch error: ${messageOf(error)}\n`);
  }
  terminal.out(`FAIL: Could not read ${metric} ${when} the put operations.\n`);
  throw new Told();
}

function metricsOf({ endpoints, tls }: Target): Promise<string> {
  const url = new URL("/metrics", withScheme(endpoints[0]!, tls));
  return new Promise((resolve, reject) => {
    const get = url.protocol === "https:" ? getSecure : getPlain;
    get(
      url,
      { ...(url.protocol === "https:" ? tls.options : {}), agent: tls.options.dialer?.pool(url) ?? false },
      (response) => resolve(readText(response)),
    ).on("error", reject);
  });
}
