/** Whether this host lets us run units ourselves, and the driver if so. */
import { mkdir, readFile } from "node:fs/promises";
import { totalmem } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { openControlGroups } from "../../../host/processes/control-group-tree.ts";
import { type HostLock, lockHost } from "../../systemd/host-lock.ts";
import { EmbeddedDriver } from "./driver.ts";
import { Launches } from "./launches.ts";
import { openLibc } from "./libc.ts";
import { NotifySockets } from "./notify-sockets.ts";
import { reapOrphans } from "./orphans.ts";
import { Pace } from "./pace.ts";
import { ProcessTable } from "./processes.ts";
import { ProgramRunner } from "./program-runner.ts";
import { openRunDirectory } from "./run-directory.ts";
import { readSpecifierHost } from "./specifier-host.ts";
import { UnitDirectory } from "./unit-directory.ts";
import type { HostCapacity } from "./unit-group.ts";

export interface EmbeddedOptions {
  /** Where the state of units may lie, in order of preference: it must outlive the agent, and programs there must be executable. */
  readonly directories: readonly string[];
  readonly logDirectory: string;
  /** When persistent timers last elapsed. */
  readonly timerDirectory: string;
  /** Name of the control group that holds all units. */
  readonly groupName: string;
  readonly fenceGraceMs: number;
  /** By which the cluster knows this host. */
  readonly machineId: string;
}

/** Outcome of a probe: the driver, or one line that says why there is none. */
export type EmbeddedProbe =
  | { readonly driver: EmbeddedDriver }
  | { readonly driver: null; readonly reason: string };

/** Never rejects. */
export async function probeEmbedded(
  options: EmbeddedOptions,
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<EmbeddedProbe> {
  let lock: HostLock | null = null;
  try {
    const libc = await openLibc();
    const directory = await openRunDirectory(options.directories, libc);
    lock = await lockHost(directory);
    if (!lock) return { driver: null, reason: "another agent already manages units on this host" };
    await mkdir(options.logDirectory, { recursive: true, mode: 0o750 });
    const launchDirectory = join(directory, "launches");
    const pace = new Pace();
    const runner = new ProgramRunner(launchDirectory, libc);
    const { clock, logger } = modules;
    const { logDirectory, timerDirectory, fenceGraceMs } = options;
    const driver = new EmbeddedDriver(
      { directory, logDirectory, timerDirectory, fenceGraceMs },
      {
        libc,
        runner,
        lock,
        pace,
        clock,
        orphans: reapOrphans({ libc, clock }),
        logger,
        launches: new Launches(launchDirectory, { libc, runner, pace, logger }),
        table: new ProcessTable(),
        directory: new UnitDirectory(join(directory, "units"), logger),
        sockets: new NotifySockets(join(directory, "sockets"), libc),
        sinceBootMs: Number(process.hrtime.bigint()) / 1e6 - clock.now(),
        capacity: await hostCapacity(),
        groups: await openControlGroups(options.groupName, ["fenced", "free"]),
        host: await readSpecifierHost(join(directory, "units"), options.machineId),
      },
    );
    await driver.open();
    return { driver };
  } catch (error) {
    await lock?.release();
    return { driver: null, reason: `failed to start the built-in supervisor: ${messageOf(error)}` };
  }
}

async function hostCapacity(): Promise<HostCapacity> {
  const read = async (path: string): Promise<number> =>
    Number(await readFile(path, "utf8").catch(() => Number.NaN));
  const limits = [await read("/proc/sys/kernel/pid_max"), await read("/proc/sys/kernel/threads-max")];
  return { memoryBytes: totalmem(), tasks: Math.min(...limits.filter((limit) => limit > 0), 4_194_304) };
}
