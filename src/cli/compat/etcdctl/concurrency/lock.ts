/** `etcdctl lock`. */
import { enter, untilFirst } from "../../../../store/api/v3/concurrency/line.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import { show } from "../print/show.ts";
import { runProgram } from "../run-program.ts";
import { withServers } from "../servers.ts";
import { bytesOf, wordOf } from "../words.ts";
import { type Session, withSession } from "./session.ts";

export const handleLock: Handler = async (call) => {
  const [name, ...program] = call.given.words;
  if (name === undefined)
    throw badArguments("lock takes a lock name argument and an optional command to execute");
  const ttl = call.given.whole("ttl");
  await withServers(
    call,
    (servers) =>
      withSession(servers, ttl > 0 ? ttl : 60, (session) => hold(call, session, bytesOf(name), program)),
    { endless: true },
  );
};

async function hold(
  call: Call,
  session: Session,
  name: Uint8Array,
  program: readonly string[],
): Promise<void> {
  const { kv, options, lease, over, whileOpen } = session;
  const { place, header, first } = await whileOpen(
    enter(kv, { name, lease, value: Buffer.alloc(0) }, options),
  );
  const held = first ? header : await whileOpen(untilFirst(kv, place, options));
  const [command, ...words] = program;
  if (command !== undefined) {
    const failure = await runProgram([command, ...words], {
      ...call.terminal.environment,
      ETCD_LOCK_KEY: wordOf(place.key),
      ETCD_LOCK_REV: String(held?.revision ?? 0),
    });
    if (failure !== null) throw new CtlError(failure.exit, failure.message);
    return;
  }
  const found = await whileOpen(kv.range({ key: place.key }, options));
  if (found.kvs.length === 0) throw new CtlError(exitCode.failed, "lock lost on init");
  await show(call, "get", found);
  if ((await over) === "expired") throw new CtlError(exitCode.failed, "session expired");
}
