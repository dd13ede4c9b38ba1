/**
 * Process 1 of a container inherits every process that loses its parent, and has to take its status when it ends, or it stays as a
 * zombie. Node does so only for its own children; theirs must be left to it.
 */
import { Instant } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../base/ports.ts";
import { allPids, statOf } from "../../../host/processes/proc.ts";
import type { Libc } from "./libc.ts";

/** Node takes the status of its children at once: who is still there after this long is none of them. */
const strangerMs = 1000;

/** Reaps until closed. Does nothing in any other process. */
export function reapOrphans({ libc, clock }: { libc: Libc; clock: Clock }): { close(): void } {
  if (process.pid !== 1) return { close() {} };
  let timer: Timer | null = null;
  let closed = false;
  const look = async (before: ReadonlySet<number>): Promise<void> => {
    const zombies = await zombiesOfOurs();
    for (const pid of zombies) if (before.has(pid)) libc.reap(pid);
    timer = null;
    if (!closed && libc.hasEndedChild()) lookLater(zombies);
  };
  const lookLater = (before: ReadonlySet<number>): void => {
    timer = clock.at(Instant(clock.now() + strangerMs), () => void look(before));
  };
  const childEnded = (): void => {
    if (timer === null && libc.hasEndedChild()) lookLater(new Set());
  };
  process.on("SIGCHLD", childEnded);
  return {
    close() {
      closed = true;
      process.off("SIGCHLD", childEnded);
      timer?.cancel();
    },
  };
}

async function zombiesOfOurs(): Promise<Set<number>> {
  const zombies = new Set<number>();
  for (const pid of await allPids()) {
    const stat = await statOf(pid);
    if (stat?.state === "Z" && stat.parent === 1) zombies.add(pid);
  }
  return zombies;
}
