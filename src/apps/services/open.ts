/** Connects the service controller to the rest of the agent. */
import type { Secrets } from "../secrets/shell/store.ts";
import { LeaderAccess } from "./shell/leader-access.ts";
import type { OperationPorts } from "./shell/operations.ts";
import type { VolumeHosts } from "../volumes/shell/ports.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import type { AgentConfig } from "../../config/config.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import { networkConfigKey } from "../../network/api/network-config.ts";
import type { Server } from "../../server/server-types.ts";
import type { KvClient } from "../../store/kv.ts";
import { NodePeerHttp } from "../../units/shell/peer-http.ts";
import type { LeaderLocator, PassHolder } from "../../units/shell/ports.ts";

export interface ServicesModules {
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly leader: LeaderLocator;
  readonly secrets: Secrets;
  readonly lacksClusterKey: boolean;
  readonly volumeHosts: () => Promise<VolumeHosts>;
  readonly findVolumes: () => Promise<void>;
  readonly lookUpImage: OperationPorts["lookUpImage"];
  readonly joinedHosts: OperationPorts["joinedHosts"];
  readonly pass: PassHolder;
  readonly tls: Dialing;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A deploy does not wait longer for a host to look at its paths. */
const pathCheckMs = 4000;

export function openServices(config: AgentConfig, modules: ServicesModules): LeaderAccess {
  const { kv, server, secrets, scope } = modules;
  // Its own connections, so that commands never delay this machine's reports.
  const http = new NodePeerHttp(modules);
  scope.defer(() => http.close());
  const listeners = [
    ...config.listenClient,
    ...(config.store.type === "member" ? config.store.server.listenPeer : []),
  ];
  const key = utf8.encode(networkConfigKey(config.network.places[0].prefix));
  return new LeaderAccess({
    ...modules,
    http,
    logger: modules.logger.child({ module: "services" }),
    agentPorts: listeners.map(({ port }) => port),
    serverNames: () => server?.store.members.list().map(({ name }) => name) ?? [],
    secretVersions: (names) => secrets.currentVersions(names),
    hasSecret: (name, version) => secrets.has(name, version),
    async hasFiles(machine, paths) {
      const [hosts, signal] = [await modules.volumeHosts(), AbortSignal.timeout(pathCheckMs)];
      const results: (boolean | null)[] = [];
      for (const path of paths) results.push(await hosts.hasFiles(machine, path, signal).catch(() => null));
      return results;
    },
    hasOverlay: async () =>
      config.network.mode !== "off" && (await kv.range({ key, count_only: true })).count > 0,
  });
}
