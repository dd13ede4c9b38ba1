/** Runs a script of scripts.ts, and turns its messages into an error that quotes no file. */
import { pipeline } from "node:stream/promises";
import type { Logger } from "../../../../base/ports.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { CommandError } from "../../../../host/command/errors.ts";
import { GarbageMeter } from "../../../../host/garbage-meter.ts";
import { type Call, diskFull } from "./respond.ts";

export interface ScriptModules {
  readonly commands: Commands;
  readonly logger: Logger;
}

const installAdvice = "install GNU tar, coreutils, findutils, grep and util-linux";

/** The first match counts. */
const explanations: readonly (readonly [RegExp, string])[] = [
  [/No space left on device|Disk quota exceeded|Wrote only \d+ of/, diskFull],
  [/Input\/output error/, "the disk reported an I/O error; check the kernel log"],
  [/Read-only file system/, "the file system is read-only, or a link in the archive leads out of the volume"],
  [
    /Cannot set .*(?:attribute|ACL)/,
    "cannot set extended attributes or ACLs; use a file system that supports them",
  ],
  [
    /does not look like a tar archive|Archive is compressed/,
    "the data is not a tar archive; send plain or gzip-compressed tar",
  ],
  [/Unexpected EOF/, "the archive is truncated; send it again"],
  [/Skipping to next header|Malformed extended header/, "the archive is damaged; create it again"],
  [
    /Member name contains '\.\.'/,
    "the archive has a name that contains ..; create it from inside the directory",
  ],
  [/not found$|failed to run command/m, `a program is missing; ${installAdvice}`],
  [
    /^(?:unshare|mount|chroot): /m,
    "cannot create a mount namespace; the agent must run as root with CAP_SYS_ADMIN",
  ],
];

/** `isStrict`: any message is a failure. Otherwise only a lost attribute is, about which tar merely warns. */
type ScriptCall = Call & { readonly isStrict?: boolean };

export function runScript(
  script: string,
  args: readonly string[],
  call: ScriptCall,
  modules: ScriptModules,
): Promise<void> {
  // The kernel kills all processes of the PID namespace with the first, which dies with the agent.
  const words = ["--mount", "--pid", "--fork", "--kill-child", "sh", "-c", script, "sh", ...args];
  return runProgram(["unshare", ...words], call, modules);
}

/** For a program that starts no other, and mounts nothing. */
export async function runProgram(
  [program, ...args]: readonly [string, ...string[]],
  { signal, input, write, isStrict = true }: ScriptCall,
  { commands, logger }: ScriptModules,
): Promise<void> {
  const broken = new AbortController();
  const either = AbortSignal.any([signal, broken.signal]);
  const { stdin, stdout, ended } = await commands
    .start(program, args, { signal: either })
    .catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      throw unavailable(`${error.message}; ${program === "btrfs" ? "install btrfs-progs" : installAdvice}`);
    });
  // The abort precedes the end of the input, so the script never takes a part for the whole.
  async function* guarded(): AsyncGenerator<Buffer> {
    const chunks = input?.[Symbol.asyncIterator]();
    while (chunks) {
      const { done, value } = await chunks.next().catch((error: unknown) => {
        broken.abort(error);
        throw error;
      });
      if (done) return;
      yield value;
    }
  }
  pipeline(guarded, stdin).catch(() => {});
  try {
    const garbage = new GarbageMeter();
    for await (const bytes of stdout) {
      await write?.(bytes);
      garbage.add(bytes.length);
    }
  } catch (error) {
    broken.abort(error);
  }
  const { status, errors } = await ended;
  either.throwIfAborted();
  if (status === 0 && (isStrict ? errors === "" : !errors.includes("Cannot set"))) return;
  logger.warn({ status, problem: errors }, "volume operation failed");
  const problem = explanations.find(([pattern]) => pattern.test(errors))?.[1];
  throw new ServiceError(
    "services.unavailable",
    problem ?? "failed to read or write the volume's files; see the agent's log on that host",
  );
}
