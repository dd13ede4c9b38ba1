/** Whether this host has a systemd that we may drive, and the driver if so. */
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { within } from "../../base/within.ts";
import type { UnitDriver } from "../core/driver.ts";
import { connectDbus, type DbusConnection } from "./dbus/connection.ts";
import { openSystemdDriver } from "./driver.ts";
import { type HostLock, lockHost } from "./host-lock.ts";
import { managerProperty } from "./manager.ts";

export interface SystemdOptions {
  /** fleet's units_directory. */
  readonly unitsDirectory: string;
  /** Longest that systemd may take over all that has to be asked before units can run: a reload of its files is part of it. */
  readonly withinMs: number;
}

export const defaultUnitsDirectory = "/run/fleet/units";

/** Written by systemd at its start; sd_booted(3) looks for it too. */
const systemdDirectory = "/run/systemd/system";
const busSocket = "/run/dbus/system_bus_socket";
const privateSocket = "/run/systemd/private";

/** Outcome of a probe: the driver, or one line that says why there is none. */
export type SystemdProbe =
  | { readonly driver: UnitDriver }
  | {
      readonly driver: null;
      readonly reason: string;
      /** It did not answer this time: a host that has just booted may be too busy. */
      readonly mayCome?: true;
    };

/** Whether systemd is process 1 here. */
export async function isSystemdHost(): Promise<boolean> {
  return (await stat(systemdDirectory).catch(() => null))?.isDirectory() === true;
}

/** Connects to systemd over the system bus or, as root, over its private socket. Never rejects. */
export async function probeSystemd(
  options: SystemdOptions,
  modules: { readonly clock: Clock },
): Promise<SystemdProbe> {
  if (!(await isSystemdHost())) return no("systemd is not running on this host");
  const uid = process.getuid?.() ?? -1;
  if (uid !== 0) return no("managing systemd units requires root");
  let connection: DbusConnection | null = null;
  let lock: HostLock | null = null;
  try {
    lock = await lockHost(join(options.unitsDirectory, ".."));
    if (!lock) return no("another agent already manages units on this host");
    connection = await connectEither(uid);
    const directories = {
      unitsDirectory: options.unitsDirectory,
      launchedDirectory: join(options.unitsDirectory, "..", "launched"),
      systemdDirectory,
    };
    const opened = { connection, clock: modules.clock, lock };
    return await within(modules.clock, options.withinMs, async (deadline) => {
      // Closing the connection ends every call that waits.
      deadline.addEventListener("abort", () => opened.connection.close());
      return { driver: await openSystemdDriver(directories, opened) };
    });
  } catch (error) {
    connection?.close();
    await lock?.release();
    return { ...no(`cannot use systemd: ${messageOf(error)}`), mayCome: true };
  }
}

/** Whether this host shuts down or boots again just now. False where nobody can say. */
export async function isHostStopping(): Promise<boolean> {
  const connection = await connectEither(process.getuid?.() ?? -1).catch(() => null);
  if (!connection) return false;
  try {
    return (await managerProperty(connection, "SystemState")) === "stopping";
  } catch {
    return false;
  } finally {
    connection.close();
  }
}

/** The private socket first: it works while the bus is restarted, and there is no hop in between. */
async function connectEither(uid: number): Promise<DbusConnection> {
  try {
    return await connectDbus({ path: privateSocket, bus: false, uid });
  } catch (privateError) {
    try {
      return await connectDbus({ path: busSocket, bus: true, uid });
    } catch (busError) {
      throw new AggregateError(
        [privateError, busError],
        `${messageOf(privateError)}; ${messageOf(busError)}`,
      );
    }
  }
}

function no(reason: string): { driver: null; reason: string } {
  return { driver: null, reason };
}
