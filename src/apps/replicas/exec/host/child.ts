/** Starts a command in a session of its own, on pipes or on a terminal. */
import { closeSync, fchmodSync } from "node:fs";
import { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import { type ChildCalls, waitStatusOf } from "../../../../host/command/child-calls.ts";
import { notStarted } from "../../../../host/command/errors.ts";
import { errnoName } from "../../../../host/errno.ts";
import type { Size } from "../core/protocol.ts";
import { openTerminal } from "./terminal.ts";

export interface Launch {
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** A control group's directory. The command joins it, so that limits, the freezer and a stop of the replica apply to it. */
  readonly group: string | null;
}

export interface Child {
  readonly pid: number;
  readonly input: Writable;
  /** Standard output, then standard error unless there is a terminal. The caller destroys them. */
  readonly outputs: readonly Readable[];
  /** As a shell reports it: 128 plus the number of a fatal signal. */
  readonly status: Promise<number>;
  readonly resize: (size: Size) => void;
}

/** $0 is the control group. No step forks, so the command keeps the PID. It must not inherit the agent's OOM score. */
const joinGroup =
  '{ echo 0 >/proc/self/oom_score_adj; [ -z "$0" ] || echo 0 >"$0/cgroup.procs"; } 2>/dev/null; exec "$@"';

export async function startChild(
  { words, environment, group }: Launch,
  size: Size | undefined,
  { calls, setsid }: { calls: ChildCalls; setsid: string },
): Promise<Child> {
  const { descriptors, ...streams } = size ? onTerminal(size) : onPipes(calls);
  const closeDescriptors = (): void => {
    for (const descriptor of new Set(descriptors)) closeSync(descriptor);
  };
  let status: Promise<number> | undefined;
  try {
    const pid = await calls.spawn({
      path: setsid,
      argv: [setsid, ...(size ? ["-c"] : []), "/bin/sh", "-c", joinGroup, group ?? "", ...words],
      environment: Object.entries(environment).map(([name, value]) => `${name}=${value}`),
      descriptors,
      freshSignals: true,
    });
    if (pid < 0) {
      for (const stream of [streams.input, ...streams.outputs]) stream.destroy();
      throw notStarted("the command", errnoName(-pid));
    }
    status = waitStatusOf(pid, calls).then((wait) =>
      wait & 0x7f ? 128 + (wait & 0x7f) : (wait >> 8) & 0xff,
    );
    return { pid, status, ...streams };
  } finally {
    // Programs such as wc close their streams before they exit. If that closed the terminal, SIGHUP would kill them first.
    if (size && status) void status.then(closeDescriptors, closeDescriptors);
    else closeDescriptors();
  }
}

type Ends = Pick<Child, "input" | "outputs" | "resize"> & { readonly descriptors: readonly number[] };

function onTerminal(size: Size): Ends {
  const { peer, input, output, resize } = openTerminal(size);
  return { input, outputs: [output.on("error", () => {})], resize, descriptors: [peer, peer, peer] };
}

function onPipes(calls: ChildCalls): Ends {
  const [input, output, errors] = [calls.pipe(), calls.pipe(), calls.pipe()];
  if (!input || !output || !errors) {
    for (const descriptor of [input, output, errors].flatMap((ends) => ends ?? [])) closeSync(descriptor);
    throw notStarted("the command", "too many open files");
  }
  // A user of a user namespace could not open /dev/stdout otherwise. Only the command's own /proc entries lead to these pipes.
  for (const [end] of [input, output, errors]) fchmodSync(end, 0o666);
  // EPIPE is expected when the command does not read all of its input.
  const streamOf = (fd: number, writable: boolean): Socket =>
    new Socket({ fd, writable, readable: !writable }).on("error", () => {});
  return {
    input: streamOf(input[1], true),
    outputs: [streamOf(output[0], false), streamOf(errors[0], false)],
    resize: () => {},
    descriptors: [input[0], output[1], errors[1]],
  };
}
