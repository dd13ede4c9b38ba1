/** `etcdctl elect`. */
import { enter, untilFirst } from "../../../../store/api/v3/concurrency/line.ts";
import { observe } from "../../../../store/api/v3/concurrency/observe.ts";
import { KvError } from "../../../../store/state/errors.ts";
import { RangeResponse } from "../../../../store/state/wire/messages.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import { show } from "../print/show.ts";
import { type Servers, withServers } from "../servers.ts";
import { bytesOf } from "../words.ts";
import { withSession } from "./session.ts";

const ttlSeconds = 60;

export const handleElect: Handler = async (call) => {
  const [name, proposal, ...more] = call.given.words;
  const listens = call.given.yes("listen");
  if (name === undefined || more.length > 0)
    throw badArguments("elect takes one election name argument and an optional proposal argument");
  if (proposal === undefined && !listens) throw badArguments("no proposal argument but -l not set");
  if (proposal !== undefined && listens) throw badArguments("proposal given but -l is set");
  await withServers(
    call,
    (servers) =>
      proposal === undefined
        ? follow(call, servers, bytesOf(name))
        : campaign(call, servers, { name: bytesOf(name), value: bytesOf(proposal) }),
    { endless: true },
  );
};

function campaign(
  call: Call,
  servers: Servers,
  { name, value }: { name: Uint8Array; value: Uint8Array },
): Promise<void> {
  return withSession(servers, ttlSeconds, async ({ kv, options, lease, over, whileOpen }) => {
    const { place, first } = await whileOpen(enter(kv, { name, lease, value }, options));
    if (!first) await whileOpen(untilFirst(kv, place, options));
    await show(call, "get", await whileOpen(kv.range({ key: place.key }, options)));
    if ((await over) === "expired") throw new CtlError(exitCode.failed, "elect: session expired");
  });
}

/** Until it is stopped. */
async function follow(call: Call, { kv, options }: Servers, name: Uint8Array): Promise<void> {
  const stopped = new AbortController();
  const stop = (): void => stopped.abort();
  process.once("SIGINT", stop).once("SIGTERM", stop);
  try {
    for await (const { header, kv: leader } of observe(kv, name, { ...options, signal: stopped.signal })) {
      await show(call, "get", RangeResponse.create({ header, kvs: leader ? [leader] : [] }));
      await call.terminal.flushed();
    }
  } catch (error) {
    if (!stopped.signal.aborted || !(error instanceof KvError)) throw error;
  } finally {
    process.off("SIGINT", stop).off("SIGTERM", stop);
  }
}
