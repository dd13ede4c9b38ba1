/** What the process of the fence does, as a program for the launcher. */
import { closeAll, encodeProgram, Step, text, words64 } from "../../../host/launcher/launch-program.ts";

export interface FenceOrder {
  /** Milliseconds since the host was started. */
  readonly at: number;
  /** The file that is removed first. */
  readonly gate: string;
  /** cgroup.kill of the group that ends last; null: there is none. */
  readonly killFile: string | null;
  readonly graceMs: number;
  /** Process groups that are asked to go, and ended. */
  readonly leaders: readonly number[];
}

/** CLOCK_BOOTTIME: it counts while the host is suspended. */
const bootClock = 7;
const absolute = 1;
const currentDirectory = -100;
const [sigkill, sigterm, sigcont] = [9, 15, 18];

export function fenceProgram({ at, gate, killFile, graceMs, leaders }: FenceOrder): Buffer {
  const signalAll = (number: number): Step[] => leaders.map((pid) => new Step("kill", [-pid, number]));
  const write = new Step("write", [0, text("1"), 1]);
  const end = new Step("exit_group", [0]);
  return encodeProgram([
    new Step("setsid", []),
    ...closeAll([0, 1, 2, 3]),
    // The kernel is to choose anybody else when memory is short.
    ...writeFile("/proc/self/oom_score_adj", "-1000"),
    ...sleepUntil(at),
    new Step("unlinkat", [currentDirectory, text(gate), 0]),
    ...signalAll(sigterm),
    ...signalAll(sigcont),
    ...sleepUntil(at + graceMs),
    ...signalAll(sigkill),
    ...(killFile === null
      ? []
      : [
          new Step("openat", [currentDirectory, text(killFile), 1, 0], {
            store: { step: write, argument: 0 },
            error: end,
          }),
          write,
        ]),
    end,
  ]);
}

/** A sleep that a signal has ended begins again; an instant that has passed ends it at once. */
function sleepUntil(ms: number): Step[] {
  const seconds = Math.floor(ms / 1000);
  const time = words64(seconds, Math.floor((ms - seconds * 1000) * 1e6));
  const sleep = new Step("clock_nanosleep", [bootClock, absolute, time, 0]);
  sleep.error = sleep;
  return [sleep];
}

function writeFile(path: string, value: string): Step[] {
  const write = new Step("write", [0, text(value), value.length]);
  const open = new Step("openat", [currentDirectory, text(path), 1, 0], {
    store: { step: write, argument: 0 },
  });
  // No other descriptor is open, so the file got number 0.
  return [open, write, new Step("close", [0])];
}
