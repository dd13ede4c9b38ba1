/** Stops and unloads the units that a stopped agent has left on this host. */
import { existsSync } from "node:fs";
import { rm, rmdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Freezer, freezerHostOf } from "../../../apps/replicas/driver/host/freezer.ts";
import { LocalReplicas } from "../../../apps/replicas/driver/host/local-replicas.ts";
import {
  type DriverProbe,
  embeddedOptions,
  ingressDirectory,
  replicaOptions,
} from "../../../apps/replicas/driver/host/open-driver.ts";
import { ReplicaDriver } from "../../../apps/replicas/driver/host/replica-driver.ts";
import { volumesDirectory } from "../../../apps/spec/model/volumes.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { machineIdOf } from "../../../store/server/identity.ts";
import { probeEmbedded } from "../../../units/supervisor/host/probe.ts";
import { fenceFiles } from "../../../units/systemd/fence.ts";
import { removeNeedrestartConfig } from "../../../units/systemd/needrestart.ts";
import { defaultUnitsDirectory, isSystemdHost, probeSystemd } from "../../../units/systemd/probe.ts";
import { systemctl } from "./service.ts";

export type UnitsRemoval = { readonly units: readonly string[] } | { readonly problem: string };

/** Tries both drivers, because the agent's flags are unknown. Throws AgentError. */
export async function removeUnits(
  dataDir: string,
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<UnitsRemoval> {
  const units: string[] = [];
  const unloadAll = async (probe: DriverProbe, type: "systemd" | "embedded"): Promise<string | null> => {
    if (probe.driver === null) return probe.reason;
    const options = replicaOptions(dataDir, type);
    const freezer = new Freezer(freezerHostOf(options, modules.clock));
    freezer.isLeaving = true;
    const driver = new ReplicaDriver(options, {
      ...modules,
      local: new LocalReplicas(volumesDirectory, undefined, freezer),
      overlay: Promise.resolve(null),
      inner: probe.driver,
    });
    try {
      const names = (await driver.inventory()).map(({ name }) => name);
      await Promise.all(names.map((name) => driver.unload(name)));
      units.push(...names);
      await rm(ingressDirectory(dataDir), { recursive: true, force: true });
      await rm(`${options.runDirectory}-pairs.json`, { force: true });
      for (const path of [options.runDirectory, dirname(options.runDirectory)])
        await rmdir(path).catch(() => {});
      return null;
    } finally {
      await driver.close();
    }
  };
  // The fence is never armed here, so the TTL has no effect.
  const embedded = embeddedOptions({ dataDir, agentTtlMs: 30_000, machineId: machineIdOf(dataDir) });
  if (embedded.directories.some((directory) => existsSync(directory))) {
    const problem = await unloadAll(await probeEmbedded(embedded, modules), "embedded");
    if (problem !== null) return { problem };
  }
  if (existsSync(defaultUnitsDirectory) && process.getuid?.() === 0 && (await isSystemdHost())) {
    const options = { unitsDirectory: defaultUnitsDirectory, withinMs: 60_000 };
    const problem = await unloadAll(await probeSystemd(options, modules), "systemd");
    if (problem !== null) return { problem };
    await removeFence();
  }
  if (await isSystemdHost()) await removeNeedrestartConfig();
  await rm(join(dataDir, "replicas"), { recursive: true, force: true });
  return { units };
}

async function removeFence(): Promise<void> {
  const names = Object.keys(fenceFiles);
  await systemctl("stop", ...names.map((name) => name.replace("@.", "@*.")));
  for (const name of names) await rm(join("/run/systemd/system", name), { force: true });
  await systemctl("daemon-reload");
  const fleet = dirname(defaultUnitsDirectory);
  // rmdir keeps a directory that holds files of other programs.
  for (const path of [defaultUnitsDirectory, join(fleet, "launched"), fleet])
    await rmdir(path).catch(() => {});
}
