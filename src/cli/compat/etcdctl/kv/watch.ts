/** `etcdctl watch`: one watch until it is stopped, or one for each line of standard input with -i. */
import { watchResponses } from "../../../../store/api/v3/concurrency/watched.ts";
import { KvError } from "../../../../store/state/errors.ts";
import type { WatchStream } from "../../../../store/state/kv.ts";
import { EventType, type WatchResponse } from "../../../../store/state/wire/messages.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode, Told } from "../exit.ts";
import type { Flag } from "../flags.ts";
import { FlagError, parseFlags } from "../flags.ts";
import { Given } from "../given.ts";
import { Lines } from "../input.ts";
import { quoted } from "../print/pieces.ts";
import { show } from "../print/show.ts";
import { refusalOf } from "../refusal.ts";
import { runProgram } from "../run-program.ts";
import { type Servers, withServers } from "../servers.ts";
import { wordsOf } from "./txn-lines.ts";
import { type WatchWords, watchWords } from "./watch-words.ts";

/** `flags` are those of the command; each interactive line accepts them too. */
export const watchHandler =
  (flags: readonly Flag[]): Handler =>
  async (call) => {
    const { given, terminal } = call;
    if (given.yes("interactive")) return withServers(call, (servers) => watchLines(call, servers, flags));
    const wanted = watchWords({ given, interactive: false }, terminal.environment);
    return withServers(call, (servers) => follow(call, servers, wanted));
  };

/** Prints until the server ends it. Throws CtlError `interrupted` then, `failed` when a program does. `opened` gets the stream. */
async function follow(
  call: Call,
  { kv }: Servers,
  { request, program }: WatchWords,
  opened?: (stream: WatchStream) => void,
): Promise<never> {
  // A member without a leader hears of nothing: better to be told, and to go to another one.
  const caller = { user: null, authRevision: 0, requiresLeader: true };
  try {
    for await (const response of watchResponses(kv, [request], { caller }, opened)) {
      if (response.created && !response.canceled) continue;
      if (response.canceled) call.terminal.complain(`watch was canceled (${reasonOf(response)})`);
      const isProgress = response.events.length === 0 && !response.canceled;
      if (isProgress) call.terminal.out(`progress notify: ${response.header?.revision ?? 0}\n`);
      await show(call, "watch", { ...response, created: false });
      await call.terminal.flushed();
      if (response.canceled) break;
      await runFor(response, program, call);
    }
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    call.terminal.complain(`watch was canceled (${refusalOf(error)})`);
  }
  throw new CtlError(exitCode.interrupted, "watch is canceled by the server");
}

function reasonOf({ compact_revision, cancel_reason }: WatchResponse): string {
  return compact_revision > 0 ? refusalOf(new KvError("kv.compacted")) : cancel_reason;
}

/** The program runs once for each event, one after the other. */
async function runFor(
  { header, events }: WatchResponse,
  program: readonly string[],
  call: Call,
): Promise<void> {
  const [name, ...words] = program;
  if (name === undefined) return;
  for (const { type, kv } of events) {
    const failure = await runProgram([name, ...words], {
      ...call.terminal.environment,
      ETCD_WATCH_REVISION: String(header?.revision ?? 0),
      ETCD_WATCH_EVENT_TYPE: type === EventType.PUT ? '"PUT"' : '"DELETE"',
      ETCD_WATCH_KEY: quoted(kv?.key ?? ""),
      ETCD_WATCH_VALUE: quoted(kv?.value ?? ""),
    });
    if (failure !== null) {
      call.terminal.complain(
        `command [${program.map((each) => quoted(each)).join(" ")}] error (${failure.message})`,
      );
      throw new Told(exitCode.failed);
    }
  }
}

/**
 * `watch KEY`, `watch --rev 5 KEY -- PROGRAM` and so on, a line each; all go on beside each other. `progress` asks each of them how far it
 * has come.
 */
async function watchLines(call: Call, servers: Servers, flags: readonly Flag[]): Promise<never> {
  const { terminal } = call;
  const lines = new Lines(terminal);
  const watches: Promise<never>[] = [];
  const streams: WatchStream[] = [];
  for (;;) {
    const line = await Promise.race([lines.next(), ...watches]);
    if (line === null) {
      // Else they would tell of the connection's end as if a server had ended them.
      for (const stream of streams) stream.close();
      throw new CtlError(exitCode.invalidInput, "Error reading watch request line: EOF");
    }
    const [command, ...words] = wordsOf(line);
    if (command === undefined) {
      terminal.complain(`Invalid command: ${line} (watch and progress supported)`);
    } else if (command === "progress") {
      for (const stream of streams) stream.requestProgress();
    } else if (command !== "watch") {
      terminal.complain(`Invalid command ${line} (only support watch)`);
    } else if (words.length === 0 && !terminal.environment.ETCDCTL_WATCH_KEY) {
      terminal.complain(`Invalid command ${line} (command type or key is not provided)`);
    } else {
      const wanted = readLine(words, flags, terminal.environment);
      watches.push(follow(call, servers, wanted, (stream) => void streams.push(stream)));
    }
  }
}

/** Throws CtlError. */
function readLine(
  words: readonly string[],
  flags: readonly Flag[],
  environment: Call["terminal"]["environment"],
): WatchWords {
  try {
    const given = new Given(flags, parseFlags(words, flags));
    return watchWords({ given, interactive: true }, environment);
  } catch (error) {
    if (error instanceof FlagError) throw badArguments(error.message);
    throw error;
  }
}
