/** Random binary gRPC requests: mostly plausible, with fields that occur twice, several members of a oneof, and damage. */
import { adminPath, adminRpcs } from "../../src/store/state/admin.ts";
import * as concurrency from "../../src/store/state/wire/concurrency-messages.ts";
import * as wire from "../../src/store/state/wire/messages.ts";
import { field } from "../support/raw-protobuf.ts";
import { mutated } from "./support.ts";

function rpcs(service, tables, names) {
  return names.split(" ").map((name) => ({
    path: `/${service}/${name}`,
    request:
      tables[`${name}Request`] ?? tables[{ RangeStream: "RangeRequest", Observe: "LeaderRequest" }[name]],
    response: tables[`${name}Response`] ?? tables.LeaderResponse,
    mayWait: ["Watch", "Lock", "Campaign", "Observe"].includes(name),
  }));
}

/** The RPCs that read or change keys, with their weight. */
export const keyRpcs = [
  ...rpcs("etcdserverpb.KV", wire, `${"Txn ".repeat(20)}Range Range RangeStream Put Put DeleteRange`),
  ...rpcs("etcdserverpb.Watch", wire, "Watch Watch Watch"),
  ...rpcs("etcdserverpb.Lease", wire, "LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases"),
  ...rpcs("v3lockpb.Lock", concurrency, "Lock Unlock"),
  ...rpcs("v3electionpb.Election", concurrency, "Campaign Proclaim Resign Leader Observe"),
];

/** An admin could take the cluster apart with these. */
export const clusterRpcs = [
  ...Object.entries(adminRpcs).map(([name, row]) => ({ ...row, path: adminPath(name) })),
  { path: "/etcdserverpb.KV/Compact", request: wire.CompactionRequest, response: wire.CompactionResponse },
];

const numbers = [0, 1, 2, 3, 100, -1, 2n ** 31n, 2n ** 53n, 2n ** 63n - 1n, 2n ** 63n];
const texts = ["", "root", "shop", "argosy:viewer", "host:s1", "\xff\x00", "http://127.0.0.1:1"];
/** How often a field is set; others 0.12, so that most requests pass validation. */
const frequency = {
  key: 0.98,
  name: 0.95,
  leader: 0.95,
  ID: 0.9,
  TTL: 0.9,
  prev_kv: 0.4,
  value: 0.4,
  range_end: 0.3,
};

/** `pools` has `key()` and `lease()`, which choose among what the store holds. */
export function randomRequest(random, codec, pools) {
  const bytes = randomMessage(random, codec, pools, 0);
  return random.chance(0.1) ? mutated(random, bytes, randomMessage(random, codec, pools, 0)) : bytes;
}

function randomMessage(random, codec, pools, depth) {
  const rows = Object.entries(codec.fields);
  const members = rows.filter(([, { inOneof }]) => inOneof);
  const chosen = random.pick(members);
  const hasSeveral = random.chance(0.4);
  const key = pools.key();
  const countOf = (row) => {
    const [name, { repeated, inOneof }] = row;
    if (repeated)
      return depth > 4 ? 0 : random.pick(name === "success" ? [0, 1, 1, 1, 2, 3] : [0, 0, 0, 1, 2]);
    const isSet = inOneof
      ? row === chosen || (hasSeveral && random.chance(0.7))
      : random.chance(frequency[name] ?? 0.12);
    return isSet ? (random.chance(0.05) ? 2 : 1) : 0;
  };
  const valueFor = (name, { kind, nested, names }, isFirst) => {
    if (nested) return randomMessage(random, nested(), pools, depth + 1);
    if (name === "range_end") return random.pick([`${key}\0`, `${key}z`, `${key}z`, pools.key(), "\0"]);
    if (name === "value") return random.pick(["", "v", "{}"]);
    if (kind === "bytes") return isFirst ? key : pools.key();
    if (kind === "string") return random.pick(texts);
    if (kind === "id64") return pools.lease();
    if (kind === "enum" && random.chance(0.9)) return random.below(names.length);
    return kind === "bool" && random.chance(0.9) ? 1 : random.pick(numbers);
  };
  const fields = rows.flatMap((row) =>
    Array.from({ length: countOf(row) }, (_, at) => field(row[1].number, valueFor(...row, at === 0))),
  );
  if (random.chance(0.03)) fields.push(field(30, "unknown"));
  const shuffled = fields.map((bytes) => [random.fraction(), bytes]).sort(([a], [b]) => a - b);
  return Buffer.concat(shuffled.map(([, bytes]) => bytes));
}
