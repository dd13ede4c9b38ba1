/**
 * A command of etcdctl as data: what its help says, its flags, and where its handler is. The handler's module is imported only
 * when the command runs.
 */
import type { Terminal } from "../../terminal.ts";
import type { Flag } from "./flags.ts";
import type { Given } from "./given.ts";

export interface Call {
  readonly given: Given;
  readonly terminal: Terminal;
}

/** The exit code is 0 unless it throws. Throws CtlError, Told, KvError. */
export type Handler = (call: Call) => Promise<void>;

interface Common {
  readonly name: string;
  /** Other names for the same. */
  readonly aliases?: readonly string[];
  readonly summary: string;
  /** Command lines without the leading `etcdctl`, each with what it does. */
  readonly examples: ReadonlyArray<readonly [line: string, effect: string]>;
  /** For all commands below a group, too. */
  readonly flags?: readonly Flag[];
}

export interface Action extends Common {
  /** The words that it takes, as its usage shows them: `<key> [range_end]`. */
  readonly takes?: string;
  /** It contacts no server. */
  readonly isOffline?: true;
  load(): Promise<Handler>;
}

export interface Group extends Common {
  readonly commands: readonly Command[];
}

export type Command = Action | Group;

/** The flags of a command and of the groups above it. */
export function flagsOf(path: readonly Command[]): Flag[] {
  return path.flatMap(({ flags = [] }) => flags);
}

// How flags are written in the tables of commands.

const flagOfKind =
  (kind: Flag["kind"], usual: string) =>
  (name: string, describe: string, initial = usual): Flag => ({ name, kind, initial, describe });

export const text = flagOfKind("text", "");
export const yes = flagOfKind("yes", "false");
export const whole = flagOfKind("whole", "0");
export const duration = flagOfKind("duration", "0s");
