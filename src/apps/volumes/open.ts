/** Connects the volume operations to this host's replicas and to the other hosts. Their code is loaded at the first use. */
import { existsSync } from "node:fs";
import type { FastifyPluginAsync } from "fastify";
import { serveRoutes } from "../../api/serve-routes.ts";
import type { PinnedImages } from "../replicas/host/replica-host.ts";
import { hostVolumeRoutes } from "./api/host-routes.ts";
import type { HostCalls } from "./shell/host-calls.ts";
import type { VolumeHosts } from "./shell/ports.ts";
import type { RemoteVolumeHosts } from "./shell/remote-hosts.ts";
import { messageOf } from "../../base/errors.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import { Commands } from "../../host/command/commands.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { Security } from "../../trust/security.ts";
import type { PassHolder } from "../../units/shell/ports.ts";
import { hostAddresses } from "../../agent/host-addresses.ts";
import type { UnitsOfAgent } from "../runtime/open.ts";

export interface VolumeHostsModules {
  readonly units: Pick<UnitsOfAgent, "module" | "replicas" | "cluster">;
  readonly security: Security | null;
  readonly images: () => Promise<PinnedImages>;
  /** The token from the store, because workers cannot verify the token of a server. */
  readonly pass: PassHolder;
  readonly tls: Dialing;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface VolumeHostsOfAgent {
  readonly hosts: () => Promise<VolumeHosts>;
  /** For other internal routes that respond with `respond`. */
  readonly calls: () => Promise<HostCalls>;
  readonly routes: FastifyPluginAsync;
}

interface Identity {
  readonly name: string;
  readonly machineId: string;
}

export function openVolumeHosts(config: Identity, modules: VolumeHostsModules): VolumeHostsOfAgent {
  const { replicas } = modules.units;
  if (existsSync(replicas.root))
    replicas
      .directories()
      .then((directories) => directories.recover())
      .catch((error: unknown) =>
        modules.logger.warn({ problem: messageOf(error) }, "failed to delete an unfinished volume transfer"),
      );
  let loaded: ReturnType<typeof load> | null = null;
  const open = (): ReturnType<typeof load> => (loaded ??= load(config, modules));
  return {
    hosts: async () => (await open()).hosts,
    calls: async () => (await open()).calls,
    routes: serveRoutes(hostVolumeRoutes, {
      async serve(request, reply) {
        const { serveOperation } = await import("./host/serve.ts");
        return serveOperation(request, reply, { machineId: config.machineId, hosts: (await open()).hosts });
      },
    }),
  };
}

async function load(
  { name, machineId }: Identity,
  modules: VolumeHostsModules,
): Promise<{ hosts: RemoteVolumeHosts; calls: HostCalls }> {
  const { HostCalls } = await import("./shell/host-calls.ts");
  const { HostVolumes } = await import("./host/host-volumes.ts");
  const { RemoteVolumeHosts } = await import("./shell/remote-hosts.ts");
  const { module: units, replicas, cluster } = modules.units;
  const calls = new HostCalls({ pass: modules.pass, hosts: () => hostAddresses({ ...modules, units }) });
  const own = new HostVolumes({
    ...{ replicas, cluster, clock: modules.clock, signal: modules.scope.signal },
    directories: await replicas.directories(),
    images: modules.images,
    commands: new Commands(),
    logger: modules.logger.child({ module: "volumes" }),
    reached: (revision) => units.view.reached(revision),
  });
  const servers = async (): Promise<string[]> =>
    (await units.machines().catch(() => [])).flatMap(({ id, memberId }) => (memberId ? [id] : []));
  return { calls, hosts: new RemoteVolumeHosts({ name, machineId }, { own, calls, servers }) };
}
