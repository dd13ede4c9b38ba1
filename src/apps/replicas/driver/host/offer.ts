/** What this host offers to replicas. */

import { readFileSync, readlinkSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { Instant } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports.ts";
import { offeredFeatures } from "../../../../base/previous-release/names.ts";
import { rebootFeature, rebootRequiredFeature } from "../../../../cluster/status/core/drain.ts";
import { Commands } from "../../../../host/command/commands.ts";
import type { OverlayAttacher } from "../../../../network/shell/cni/attacher.ts";
import type { HostOffer, MissingFeature } from "../../../../units/core/replica.ts";
import { architectureFeature } from "../../../spec/model/image.ts";
import { poolFeature } from "../../../spec/model/standby.ts";
import { volumesFeature } from "../../../spec/model/volumes.ts";
import { missingFeatures } from "../core/requirements.ts";
import { HostInspector } from "./host-facts.ts";
import { needsReboot } from "./needs-reboot.ts";
import type { ReplicaHostModules, ReplicaHostOptions } from "./replica-host.ts";

/** As OCI names it. */
export const hostArchitecture: string = process.arch === "x64" ? "amd64" : process.arch;

const refreshMs = 5000;
/** While the cluster has no service, and the host waits for nothing. */
const idleRefreshMs = 60_000;

/** Calls `changed` now and whenever the offer changes, until the returned function is called. */
export function watchOffer(
  options: ReplicaHostOptions,
  { clock, overlay, cluster, local }: Pick<ReplicaHostModules, "clock" | "overlay" | "cluster" | "local">,
  changed: (offer: HostOffer) => void,
): () => void {
  const inspector = new HostInspector(options, new Commands());
  let attacher: OverlayAttacher | null = null;
  let missing: MissingFeature[] = [];
  let inspectAt = 0;
  let last = "";
  let timer: Timer | null = null;
  let isIdle = false;
  let stopWatching: (() => void) | undefined;
  const hasServices = (): boolean => (cluster?.registry.records.size ?? 0) > 0;
  const inspect = async (): Promise<void> => {
    inspectAt = Number.POSITIVE_INFINITY;
    missing = missingFeatures(await inspector.facts());
    inspectAt = clock.now() + refreshMs / 2;
    if (timer) refresh();
  };
  const refresh = (): void => {
    // An agent that serves only the store runs no programs for this.
    const mayGetReplicas = attacher?.hasSubnet() || hasServices();
    if (mayGetReplicas && clock.now() >= inspectAt) void inspect();
    const offer = { ...offerOf(options, attacher, clock.wallMs()), ...(missing.length > 0 && { missing }) };
    if (JSON.stringify(offer) !== last) changed(offer);
    last = JSON.stringify(offer);
    const expected = attacher ? ["overlay", "podman"] : [];
    isIdle = !hasServices() && expected.every((feature) => offer.features.includes(feature));
    const waitMs = isIdle ? idleRefreshMs : refreshMs;
    timer?.cancel();
    timer = clock.at(Instant(clock.now() + waitMs), refresh);
  };
  const stopListening = local?.listen(() => isIdle && hasServices() && refresh());
  refresh();
  void overlay.then((opened) => {
    if (!timer) return;
    attacher = opened;
    // `agent join` ends once the subnet file exists, and a deploy may follow at once.
    stopWatching = attacher?.onChange(refresh);
    refresh();
  });
  return () => {
    stopListening?.();
    stopWatching?.();
    timer?.cancel();
    timer = null;
  };
}

function offerOf(
  { driver }: ReplicaHostOptions,
  attacher: OverlayAttacher | null,
  wallMs: number,
): HostOffer {
  const commands = new Commands();
  const has = (program: string): boolean => commands.find(program) !== null;
  const canPrepare = process.geteuid?.() === 0 && (driver === "embedded" || sharesMountsWithSystemd());
  const features = {
    podman: canPrepare && has("podman"),
    overlay: canPrepare && attacher?.hasSubnet() === true && has("unshare"),
    systemd: canPrepare && driver === "systemd",
    [rebootFeature]: canPrepare && driver === "systemd",
    [rebootRequiredFeature]: needsReboot(wallMs),
    [poolFeature]: canPrepare && has("btrfs") && has("mkfs.btrfs"),
  };
  return {
    cpuMillis: availableParallelism() * 1000,
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
    features: [
      ...Object.entries(features).flatMap(([name, isOffered]) => (isOffered ? [name] : [])),
      ...(canPrepare ? [volumesFeature] : []),
      ...offeredFeatures,
      architectureFeature(hostArchitecture),
    ],
  };
}

/** The host's systemd cannot see the files and mounts of an agent that runs in a container. */
function sharesMountsWithSystemd(): boolean {
  try {
    const isSystemd = readFileSync("/proc/1/comm", "utf8") === "systemd\n";
    return isSystemd && readlinkSync("/proc/1/ns/mnt") === readlinkSync("/proc/self/ns/mnt");
  } catch {
    return false;
  }
}
