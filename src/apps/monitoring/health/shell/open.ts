/** Connects the checks and the leader's work to this host. It is loaded with the cluster's first service. */

import { randomInt } from "node:crypto";
import { resolve } from "node:path";
import { problemText } from "../../../../base/problem.ts";
import { carrierOf } from "../../../../network/core/check/terms.ts";
import { cutOffTable } from "../../../../network/core/firewall/service-table.ts";
import { openLibc } from "../../../../network/host/netlink/libc.ts";
import { openProbes } from "../../../../network/host/probe/probes.ts";
import { hasTable } from "../../../../network/host/service-routing.ts";
import type { NetworkModule } from "../../../../network/shell/module.ts";
import { currentHostStates, type HostStates, type StoredFault } from "../../../../units/core/host-record.ts";
import { poolsPath } from "../../../replicas/driver/core/pool-layout.ts";
import { isPooledOn } from "../../../replicas/driver/core/volume-gate.ts";
import { activePath } from "../../../replicas/driver/core/volume-layout.ts";
import type { AppsContext } from "../../../replicas/runtime/open.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { isSystemPath } from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isNamedVolume } from "../../../spec/model/spec.ts";
import { nameOfMount } from "../../../spec/model/volumes.ts";
import { diskProblem, faultMessage } from "../core/messages.ts";
import { enforceCutOff } from "../host/cut-off.ts";
import { type Directory, DiskChecks } from "../host/disks.ts";
import { fillerSearch } from "../host/filler.ts";
import { overlayOf } from "../host/overlay.ts";
import { Checker } from "./checker.ts";
import { HealthLeader, handOver } from "./leader.ts";

export interface HealthContext extends AppsContext {
  /** Null until the network has started, and where containers cannot be attached to it. */
  readonly overlay: () => NetworkModule | null;
}

export function leadHealth(controller: Controller, context: HealthContext): HealthLeader {
  return new HealthLeader(controller, {
    ...context,
    carrier() {
      const config = context.overlay()?.status().config;
      return config ? carrierOf(config.backend) : "the overlay's packets";
    },
    handOver: (memberIds) => handOver(context.server, memberIds),
  });
}

/** Returns a function that says what is wrong with this host, if anything. Rejects with AgentError. */
export async function openChecks(context: HealthContext): Promise<() => string | null> {
  const { config, machineId, server, units, services, scope, clock, logger } = context;
  const libc = await openLibc();
  const probes = await openProbes({ clock, random: { uint32: () => randomInt(2 ** 32) } });
  const task = { signal: scope.signal, clock, logger };
  const states = (): HostStates => currentHostStates(units.view.registry);
  const ownFault = (): StoredFault | undefined => states().hosts.find(({ id }) => id === machineId)?.fault;
  const addresses = (): string[] =>
    states().hosts.flatMap(({ fault }) => fault?.cutOff.flatMap((each) => each.addresses) ?? []);
  const isRoot = process.geteuid?.() === 0;
  const filter = enforceCutOff({ hasTable: isRoot && hasTable(libc, cutOffTable) }, { ...task, addresses });
  let enforced = states();
  units.view.onChange(() => {
    if (states() !== enforced) filter.wake();
    enforced = states();
  });
  const [disks, directories] = [new DiskChecks(), directoriesOf(context)];
  scope.signal.addEventListener("abort", () => {
    disks.close();
    probes.close();
  });
  const withFiller = fillerSearch(() => context.runtime.replicas.known().map(({ unit }) => unit));
  const checker = new Checker({
    ...task,
    states,
    overlay() {
      const status = context.overlay()?.status();
      return status ? overlayOf(status, probes) : null;
    },
    checkDisks() {
      const found = disks.check(directories(), ownFault());
      return withFiller(server?.disk?.isLow ? { fault: "full", path: resolve(config.dataDir) } : found);
    },
    problems: context.hostProblems,
    unreachable: () => services.cluster?.table.unreachableAddresses ?? [],
    report: (checks) => units.describe({ checks }, false),
  });
  return () => {
    const fault = ownFault();
    // The store of a server with a faulty disk may have no verdict, or an old one.
    if (fault && !server?.isBehind()) return faultMessage(config.name, fault, states());
    return checker.disk ? `host ${config.name}: ${problemText(diskProblem(checker.disk))}` : null;
  };
}

/** Returns a function that lists the directories in use. A disk that holds nothing of this host's replicas cannot evict it. */
function directoriesOf({ config, runtime }: HealthContext): () => Directory[] {
  const walDir = config.store.type === "member" ? config.store.server.walDir : undefined;
  const store = [config.dataDir, walDir ?? config.dataDir].map(
    (path): Directory => ({ path: resolve(path), kind: "store" }),
  );
  const { replicas } = runtime;
  let images: Directory[] | undefined;
  const findImages = async (): Promise<void> => {
    images = [];
    const storage = await (await runtime.imageChecker())
      .storage()
      .catch(() => ({ root: "/var/lib/containers" }));
    images = [{ path: storage.root, kind: "managed" }];
  };
  return () => {
    const all = replicas.known().map(({ unit }) => unit.settings);
    if (!images && all.some(({ container }) => container)) void findImages();
    const volumes = all.flatMap(({ service, volumes }) =>
      volumes
        .filter(({ readOnly, source }) => !readOnly && !isSystemPath(source))
        .flatMap((mount): Directory[] => {
          if (!isNamedVolume(mount)) return [{ path: mount.source, kind: "host-path", service }];
          const name = nameOfMount(service, mount);
          if (!isPooledOn(runtime.cluster, name))
            return [{ path: activePath(replicas.root, name), kind: "managed", service }];
          const pools = poolsPath(replicas.root);
          return [
            { path: pools, kind: "managed", service },
            { path: `${pools}/${projectOf(name.owner)}`, kind: "pool", service },
          ];
        }),
    );
    return [...store, ...(images ?? []), ...volumes];
  };
}
