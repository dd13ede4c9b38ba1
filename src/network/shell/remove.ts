/** Removes what a stopped agent has left of the overlay: devices, routes, firewall rules and files. */
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Clock, Logger } from "../../base/ports.ts";
import { finish } from "../../base/steps.ts";
import { Commands } from "../../host/command/commands.ts";
import { isWithin } from "../core/address.ts";
import { natTransaction } from "../core/cni/nat.ts";
import type { Ruleset } from "../core/firewall/rules.ts";
import { cutOffTable, isolationTable, serviceTable } from "../core/firewall/service-table.ts";
import type { KernelPort } from "../core/kernel-port.ts";
import type { Change, Territory } from "../core/kernel-state.ts";
import { removeNatHooks } from "../host/firewall/nat-hooks.ts";
import { removeIsolationRules } from "../host/isolation-routing.ts";
import { openLibc } from "../host/netlink/libc.ts";
import { Nft } from "../host/nft/nft.ts";
import { probeNetwork } from "../host/probe.ts";
import { removeReinjection } from "../host/reinjection.ts";
import { hasTable, removeServiceRoute } from "../host/service-routing.ts";
import { TerritoryFile } from "../host/territory-file.ts";
import { replicaAddressPaths } from "./cni/attacher.ts";
import { natDirectory } from "./cni/open.ts";
import { leftovers } from "./leftovers.ts";

const runDirectory = "/run/flannel";
const bridge = "cni0";
const nothing: Territory = { devices: [], networks: [], external: null };
const noRules: Ruleset = { masquerade: [], forward: [], direct: [], forwarding: [], deadEnds: [] };

export type OverlayRemoval = "absent" | "removed" | { readonly problem: string };

/** Covers the networks whose subnet files are at the default paths. Those files stay after a failure, so that it can be repeated. */
export async function removeOverlay(
  { cniSocket, virtualRange }: { readonly cniSocket: string; readonly virtualRange: string },
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<OverlayRemoval> {
  const territories = await recordedTerritories();
  if (territories.length === 0) return "absent";
  const probe = await probeNetwork({ udpOffloads: [] }, modules);
  if (!probe.ok) return { problem: probe.problem };
  const { kernel, firewall } = probe;
  try {
    const [failed] = territories.flatMap((territory) =>
      kernel.apply([...finish(leftovers(kernel, territory, nothing)), ...bridgeRemoval(kernel, territory)]),
    );
    const { problem } = failed ?? (await firewall.keep(noRules));
    // A host without nft and iptables has no rules to remove.
    const commands = new Commands();
    const hasFirewall = (commands.find("nft") ?? commands.find("iptables")) !== null;
    if (problem !== null && (failed || hasFirewall)) return { problem };
    if (existsSync(natDirectory(cniSocket)) && commands.find("nft") !== null)
      await new Nft({ commands }).apply("remove published container ports", natTransaction([]));
    await removeNatHooks(commands);
    const libc = await openLibc();
    removeServiceRoute(libc, virtualRange);
    removeIsolationRules(libc);
    removeReinjection(libc);
    for (const table of [serviceTable, isolationTable, cutOffTable].filter((each) => hasTable(libc, each)))
      await new Nft({ commands }).apply("remove the service rules", [{ delete: { table } }]);
  } finally {
    await kernel.close();
  }
  for (const path of [natDirectory(cniSocket), ...Object.values(replicaAddressPaths), runDirectory])
    await rm(path, { recursive: true, force: true });
  return "removed";
}

async function recordedTerritories(): Promise<Territory[]> {
  const networks = join(runDirectory, "networks");
  const named = (await readdir(networks).catch(() => [])).filter((name) => name.endsWith(".env"));
  const subnetFiles = [join(runDirectory, "subnet.env"), ...named.map((name) => join(networks, name))];
  return subnetFiles.flatMap((file) => new TerritoryFile(file).read());
}

/** Other CNI networks use the same default name, so the bridge counts as ours only if it has an address of the overlay. */
function bridgeRemoval(kernel: KernelPort, { networks }: Territory): Change[] {
  const { addresses } = finish(kernel.readSteps({ devices: [bridge], networks, external: null }));
  const isOurs = addresses.some(({ prefix }) => networks.some((network) => isWithin(prefix, network)));
  return isOurs ? [{ type: "delete-device", device: bridge, reason: "the overlay is being removed" }] : [];
}
