/** `etcdctl make-mirror`: all keys at one revision first, then what changed since, revision by revision. */

import { prefixEnd } from "../../../../base/bytes.ts";
import { watched } from "../../../../store/api/v3/concurrency/watched.ts";
import type { Init } from "../../../../store/state/kv.ts";
import { type Event, EventType, type RequestOp, SortOrder } from "../../../../store/state/wire/messages.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import {
  askPassword,
  type Servers,
  type Target,
  tlsFrom,
  userFrom,
  withServers,
  withTarget,
} from "../servers.ts";
import { bytesOf } from "../words.ts";

const reportEveryMs = 30_000;
/** Keys that are read at once. */
const pageKeys = 1000;

interface Plan {
  readonly prefix: Uint8Array;
  readonly destination: Uint8Array;
  /** Everything before this revision is there already; 0: nothing is. */
  readonly revision: number;
  readonly operationsMax: number;
}

export const handleMakeMirror: Handler = async (call) => {
  const { given, terminal } = call;
  const endpoint = given.onlyWord("make-mirror takes one destination argument");
  const destination = given.text("dest-prefix");
  const bare = given.yes("no-dest-prefix");
  if (bare && destination !== "")
    throw badArguments("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  const prefix = bytesOf(given.text("prefix"));
  const plan: Plan = {
    prefix,
    destination: bare || destination !== "" ? bytesOf(destination) : prefix,
    revision: given.whole("rev"),
    operationsMax: Math.max(1, given.whole("max-txn-ops")),
  };
  const target = await destinationOf(call, endpoint);
  let copied = 0;
  const report = setInterval(() => terminal.out(`${copied}\n`), reportEveryMs);
  const count = (keys: number): void => {
    copied += keys;
  };
  try {
    return await withServers(
      call,
      (from) => withTarget(call, target, (to) => mirror(from, to, plan, count), { endless: true }),
      { endless: true },
    );
  } finally {
    clearInterval(report);
  }
};

async function destinationOf({ given, terminal }: Call, endpoint: string): Promise<Target> {
  const ask = () => askPassword(terminal, "Destination Password: ");
  return {
    endpoints: [endpoint],
    tls: tlsFrom(
      {
        caFile: given.text("dest-cacert"),
        certFile: given.text("dest-cert"),
        keyFile: given.text("dest-key"),
      },
      { insecureSkipVerify: false, always: !given.yes("dest-insecure-transport") },
      "dest-",
    ),
    user: await userFrom(given.text("dest-user"), given.text("dest-password"), ask),
  };
}

async function mirror(from: Servers, to: Servers, plan: Plan, count: (keys: number) => void): Promise<never> {
  const { prefix, destination, operationsMax } = plan;
  const there = (key: Uint8Array): Uint8Array => Buffer.concat([destination, key.subarray(prefix.length)]);
  const interval =
    prefix.length === 0 ? { key: zero, range_end: zero } : { key: prefix, range_end: prefixEnd(prefix) };
  const revision =
    plan.revision > 0 ? plan.revision - 1 : await copyAll(from, to, { interval, there, count });
  const request = { ...interval, start_revision: revision + 1 };
  for await (const { events } of watched(from.kv, [request], from.options)) {
    for (const changes of byRevision(events, operationsMax)) {
      await to.kv.txn({ success: changes.map((event) => operationOf(event, there)) }, to.options);
      count(changes.length);
    }
  }
  throw new Error("watch ended without an error");
}

const zero = Buffer.of(0);

/** Puts all keys as they are at one revision, and gives that. */
async function copyAll(
  from: Servers,
  to: Servers,
  what: {
    interval: { key: Uint8Array; range_end: Uint8Array };
    there: (key: Uint8Array) => Uint8Array;
    count: (keys: number) => void;
  },
): Promise<number> {
  let { key } = what.interval;
  let revision = 0;
  for (;;) {
    const request = { ...what.interval, key, revision, limit: pageKeys, sort_order: SortOrder.ASCEND };
    const { header, kvs, more } = await from.kv.range(request, from.options);
    revision ||= header?.revision ?? 0;
    for (const kv of kvs) {
      await to.kv.put({ key: what.there(kv.key), value: kv.value }, to.options);
      what.count(1);
    }
    if (!more) return revision;
    key = Buffer.concat([kvs.at(-1)!.key, zero]);
  }
}

/** The changes of one revision stay together as far as `max` allows; no key is twice in one. */
export function* byRevision(events: readonly Event[], max: number): Generator<Event[]> {
  let group: Event[] = [];
  for (const event of events) {
    const before = group.at(-1)?.kv?.mod_revision;
    if (before !== undefined && (before !== event.kv?.mod_revision || group.length === max)) {
      yield group;
      group = [];
    }
    group.push(event);
  }
  if (group.length > 0) yield group;
}

function operationOf({ type, kv }: Event, there: (key: Uint8Array) => Uint8Array): Init<RequestOp> {
  const key = there(kv!.key);
  return type === EventType.PUT
    ? { request_put: { key, value: kv!.value } }
    : { request_delete_range: { key } };
}
