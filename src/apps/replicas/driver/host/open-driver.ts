/** Who runs the units of this host: its systemd, or, where there is none, the agent's own supervisor. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { Clock, Logger } from "../../../../base/ports.ts";
import type { AgentSettings } from "../../../../cluster/settings.ts";
import type { UnitDriver } from "../../../../units/core/driver.ts";
import { probeEmbedded } from "../../../../units/supervisor/host/probe.ts";
import {
  defaultUnitsDirectory,
  isHostStopping,
  isSystemdHost,
  probeSystemd,
} from "../../../../units/systemd/probe.ts";
import type { ReplicaHostOptions } from "./replica-host.ts";

/** The driver, or one line that says why there is none, and whether another try may find one. */
export type DriverProbe =
  | { readonly driver: UnitDriver }
  | { readonly driver: null; readonly reason: string; readonly mayCome?: true };

type DriverConfig = Pick<AgentSettings, "units" | "unitDriver" | "dataDir" | "agentTtlMs"> & {
  readonly machineId: string;
};

/** The start of the whole agent waits for it. */
const firstMs = 10_000;
/** Each try has systemd read all its files again: one that needs long must not be asked anew before it is through. */
const laterMs = 300_000;

/** Never rejects. `isFirst`: the agent is just starting. */
export async function openUnitDriver(
  config: DriverConfig & { readonly isFirst: boolean },
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<DriverProbe> {
  if (config.units === "off") return { driver: null, reason: "disabled by --units off" };
  const systemd = await usesSystemd(config);
  const probe = systemd
    ? await probeSystemd(
        { unitsDirectory: defaultUnitsDirectory, withinMs: config.isFirst ? firstMs : laterMs },
        modules,
      )
    : await probeEmbedded(embeddedOptions(config), modules);
  if (probe.driver) modules.logger.info({ driver: systemd ? "systemd" : "embedded" }, "unit driver ready");
  return probe;
}

/**
 * Whether the units are about to stop along with this agent. The embedded supervisor's units end with process 1 of their container, but
 * those of the host's systemd outlive any container.
 */
export async function unitsStopWithAgent(config: Pick<AgentSettings, "unitDriver">): Promise<boolean> {
  return (process.pid === 1 && !(await usesSystemd(config))) || isHostStopping();
}

export async function usesSystemd({ unitDriver }: Pick<AgentSettings, "unitDriver">): Promise<boolean> {
  return unitDriver === "auto" ? isSystemdHost() : unitDriver === "systemd";
}

/** Agents with different data directories run their units side by side: none sees another's. */
export function embeddedOptions({
  dataDir,
  agentTtlMs,
  machineId,
}: Pick<DriverConfig, "dataDir" | "agentTtlMs" | "machineId">): Parameters<typeof probeEmbedded>[0] {
  const key = keyOf(dataDir);
  return {
    directories: [`/run/argosy/${key}`, resolve(dataDir, "run")],
    logDirectory: embeddedLogDirectory(dataDir),
    timerDirectory: resolve(dataDir, "unit-timers"),
    groupName: `argosy-${key}`,
    // The fence fires after two thirds of the TTL: half of the last third is for those who can end by themselves.
    fenceGraceMs: agentTtlMs / 6,
    machineId,
  };
}

export function embeddedLogDirectory(dataDir: string): string {
  return resolve(dataDir, "unit-logs");
}

export function replicaOptions(dataDir: string, driver: ReplicaHostOptions["driver"]): ReplicaHostOptions {
  const runDirectory =
    process.geteuid?.() === 0 ? `/run/argosy-replicas/${keyOf(dataDir)}` : resolve(dataDir, "run-replicas");
  return { dataDir: resolve(dataDir), runDirectory, driver };
}

/** Holds the proxy's configuration and keys. */
export function ingressDirectory(dataDir: string): string {
  return `${replicaOptions(dataDir, "embedded").runDirectory}.ingress`;
}

function keyOf(dataDir: string): string {
  return createHash("sha256").update(resolve(dataDir)).digest("hex").slice(0, 12);
}
