/**
 * The log of the process, on stderr unless told otherwise: pino, synchronous, without worker threads. JSON lines for machines; `text`
 * for a person at a terminal; `etcd` has the keys that readers of etcd's log look for. Fields are listed in docs/reference/logging.md.
 */

import pino, { type DestinationStream } from "pino";
import type { Logger } from "../base/ports.ts";
import { escaping, printableLines } from "../base/printable.ts";

export type LogFormat = "json" | "text" | "etcd";

export interface LogOptions {
  readonly level: string;
  readonly format: LogFormat;
  /** `stderr`, `stdout`, or paths of files that are added to; stderr unless given. */
  readonly outputs?: readonly string[];
}

/** The root logger; modules get children with a `module` field. Throws what opening a file throws. */
export function createLogger(options: LogOptions): Logger {
  return openLogger(options).logger;
}

/** The same, with a level that can be changed for it and all its children. These are kept: they must be few. */
export function openLogger(options: LogOptions): { logger: Logger; setLevel(level: string): void } {
  const family: pino.Logger[] = [];
  const logger = createRoot(options, family);
  return {
    logger,
    setLevel(level) {
      for (const each of family) each.level = level;
    },
  };
}

function createRoot(options: LogOptions, family: pino.Logger[]): Logger {
  const raw = open(options.outputs ?? ["stderr"]);
  const destination = options.format === "text" ? textDestination(raw) : jsonDestination(raw);
  const serializers = { error: (error: unknown) => (error instanceof Error ? error.message : error) };
  const onChild = (child: pino.Logger): void => void family.push(child);
  const formatters = { level: (label: string) => ({ level: label }) };
  const common = { level: options.level, base: null, serializers, formatters, onChild };
  if (options.format === "etcd") {
    // etcd's keys are `level`, `ts`, `caller` and `msg` (etcd.md 15.6).
    const timestamp = (): string => `,"ts":"${new Date().toISOString()}"`;
    return likeEtcd(pino({ ...common, timestamp }, destination) as Logger);
  }
  const root = pino({ ...common, timestamp: pino.stdTimeFunctions.isoTime }, destination);
  family.push(root);
  return root as Logger;
}

/** Events that tests of etcd wait for by its words. */
const wordsOfEtcd: ReadonlyMap<string, string> = new Map([["snapshot installed", "applied snapshot"]]);

/** The caller is our module, where etcd names a line of its source; what has no module of its own comes from `agent`. */
function likeEtcd(root: Logger): Logger {
  const childOf = (parent: Logger, fields: object): Logger => {
    const { module, ...others } = fields as { module?: string };
    const child = module === undefined ? parent.child(others) : root.child({ caller: module, ...others });
    return {
      debug: child.debug.bind(child),
      info: (about, message) => child.info(about, wordsOfEtcd.get(message) ?? message),
      warn: child.warn.bind(child),
      error: child.error.bind(child),
      child: (more) => childOf(child, more),
    };
  };
  return childOf(root, { module: "agent" });
}

/** Kept while an output rejects writes. Further lines are dropped. */
const unwrittenBytesMax = 1024 * 1024;

function open(outputs: readonly string[]): DestinationStream {
  const streams = outputs.map((output) => {
    const dest = output === "stderr" ? 2 : output === "stdout" ? 1 : output;
    const stream = pino.destination({ dest, sync: true, append: true, maxLength: unwrittenBytesMax });
    // A full disk costs lines of the log, not the agent. A standard stream can be a file too.
    stream.on("error", () => {});
    // A dropped line starts no write, so the output would never be tried again.
    stream.on("drop", () => stream.write(""));
    return stream;
  });
  return {
    write(line) {
      for (const stream of streams) stream.write(line);
    },
  };
}

/** JSON itself leaves C1 controls and bidirectional overrides raw, and a log is often read on a terminal. */
const jsonDestination = (raw: DestinationStream): DestinationStream => ({
  write: (line: string): void => raw.write(printableLines(line)),
});

/** `12:00:01.123 info  raft role changed  module=raft role=leader` */
const textDestination = (raw: DestinationStream): DestinationStream => ({
  write(line: string): void {
    const { level, time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
    const rest = Object.entries(fields).map(([name, value]) => ` ${name}=${plain(value)}`);
    raw.write(
      escaping`${String(time).slice(11, 23)} ${String(level).padEnd(5)} ${String(msg)} ${rest.join("")}\n`,
    );
  },
});

function plain(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}
