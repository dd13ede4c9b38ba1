/**
 * One agent: the list of what it is made of, in the order in which it starts. Above the ruled line nothing on the machine
 * is touched. Closing runs in reverse through the scope; a start that fails closes what it had opened.
 */

import type { FastifyPluginAsync } from "fastify";
import { AgentError, messageOf } from "../base/errors.ts";
import type { Clock, Logger, Random } from "../base/ports.ts";
import { Scope } from "../base/scope.ts";
import { SharedTurn } from "../base/turn-budget.ts";
import type { OverlayListener } from "../cluster/context.ts";
import { StatusGatherer } from "../cluster/status/gatherer.ts";
import { hostProblems } from "../cluster/status/host-problems.ts";
import { probeServer } from "../cluster/status/plain-hosts.ts";
import { statusRoutes } from "../cluster/status/routes.ts";
import { openPortRoutes } from "../cluster/trust/api/open-port-routes.ts";
import { certificateMetrics } from "../cluster/trust/certificate-metrics.ts";
import { HostFiles } from "../cluster/trust/host/host-files.ts";
import { loopTurn } from "../host/clock.ts";
import { assertListenable } from "../host/port-probe.ts";
import { serveRoutes } from "../host/routes/serve-routes.ts";
import { dialing } from "../host/tls/dialing.ts";
import { assertApart } from "../host/urls.ts";
import { networkRoutes } from "../network/api/routes.ts";
import { StorePass } from "../store/server/auth/store-pass.ts";
import { machineIdOf } from "../store/server/identity.ts";
import type { Server } from "../store/server/server-types.ts";
import type { KvClient } from "../store/state/kv.ts";
import { unusable } from "../store/storage/data-dir/data-directory.ts";
import { isNoSpace } from "../store/storage/no-space.ts";
import type { HostProblem } from "../units/core/host-checks.ts";
import { openApi } from "./api.ts";
import { certificateFiles } from "./config/certificate-files.ts";
import type { AgentConfig } from "./config/config.ts";
import { openAddressesOf } from "./config/open-addresses.ts";
import { assertTlsUsable, openClientTls } from "./config/open-tls.ts";
import { openFleetPorts } from "./fleet-ports.ts";
import { accessOf } from "./gateway.ts";
import { openMemory } from "./memory.ts";
import { MetricsOfAgent } from "./metrics.ts";
import { NetworkOfAgent } from "./network.ts";
import { alarmsOf, openMonitors, opsOf } from "./ops.ts";
import { openLeaderLocator, openStore } from "./store.ts";
import { openStoreGuard } from "./store-guard.ts";
import { openSubsystems } from "./subsystems.ts";

/** A running agent. */
export interface Agent {
  readonly kv: KvClient;
  readonly server: Server | null;
  /** Settled once others can count on this agent: the service manager hears it then. Never rejects. */
  readonly ready: Promise<void>;
  /** Where clients are served, with the ports that were really taken. */
  readonly clientAddresses: readonly { host: string; port: number }[];
  /** Call it before `close` when the agent is asked to stop: it may have units to hand over first. */
  beforeStop(): Promise<void>;
  /** Takes over what of another configuration can change while it runs. */
  reconfigure(config: AgentConfig): void;
  /** Everything that this agent knows, for a person who looks for a fault. */
  status(): Promise<object>;
  close(): Promise<void>;
}

export interface AgentModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The agent cannot go on; called at most once. The owner closes it and exits. */
  readonly fatal: (error: unknown) => void;
  /** This server was removed from its cluster for good. The owner closes the agent and exits. */
  readonly removed?: () => void;
  /** An operator asked this agent to leave, and its units are elsewhere now. The owner closes it and exits. */
  readonly left?: () => void;
  /** This host is changing its role. The owner closes the agent and starts another. */
  readonly restart?: () => void;
  /** Called whenever requests or log entries have had to wait for the event loop. */
  readonly backlog?: () => void;
}

/** Clients' requests under way are given this long when the agent stops. */
const drainMs = 2000;

/** Starts an agent. Throws AgentError, and leaves nothing open then. */
export async function startAgent(config: AgentConfig, modules: AgentModules): Promise<Agent> {
  assertTlsUsable(config);
  if (!config.adminSocket) new HostFiles(config.dataDir).assertUnclaimed();
  else {
    const { prepareOwnAddress, makeSocketDirectory } = await import("./secured.ts");
    await prepareOwnAddress(config.dataDir);
    makeSocketDirectory(config.adminSocket);
  }
  await assertPortsFree(config);
  // ---------------------------------------------------------------- from here on the machine is touched
  const scope = new Scope();
  try {
    return await openAgent(config, modules, scope);
  } catch (error) {
    await scope.close().catch((closing) => {
      modules.logger.warn({ error: messageOf(closing) }, "failed to clean up after a startup error");
    });
    throw isNoSpace(error) && !(error instanceof AgentError) ? unusable(config.dataDir, error) : error;
  }
}

async function openAgent(config: AgentConfig, given: AgentModules, scope: Scope): Promise<Agent> {
  const { clock, logger } = given;
  const turn = new SharedTurn({ now: () => clock.now(), turn: loopTurn, backlog: given.backlog });
  const metrics = new MetricsOfAgent({ scope, clock });
  const memory = openMemory(config, { registry: metrics.registry, clock, logger });
  let isRemoved = false;
  const restart = (): void => given.restart?.();
  const removed = (): void => {
    isRemoved = !new HostFiles(config.dataDir).isChangingRole();
    if (isRemoved) given.removed?.();
    else restart();
  };
  const base = { ...given, removed, scope, turn, metrics, memory };

  // The store and the cluster's security.
  const { dataDir, adminSocket } = config;
  const secured = adminSocket
    ? await (await import("./secured.ts")).prepareSecured(
        { dataDir, adminSocket },
        { scope, clock, logger, restart },
      )
    : null;
  const dial = dialing(config.tls.servers, base);
  const servers = secured?.dialing(dial) ?? dial;
  const store = await openStore(config, { ...base, servers, peerPolicy: secured?.peerPolicy });
  const { kv, server } = store;
  const machineId = machineIdOf(dataDir);
  const leader = openLeaderLocator(config, machineId, { kv, server, scope, clock, logger });
  const health = opsOf({ kv, server, metrics, clock });
  const security = (await secured?.open({ kv, server, machineId, leader, tls: servers, health })) ?? null;
  const storePass = new StorePass({ machineId }, { kv, clock, logger });
  const leaderPass = {
    // A server's token never expires, and needs no space in the store.
    header: () => server?.httpAuthority.agentPass() ?? storePass.header(),
    renew: () => storePass.renew(),
  };
  const guard = security
    ? null
    : openStoreGuard(config, { ...store, tls: servers, pass: leaderPass, scope, clock });

  // The subsystems. They do nothing until they are started below.
  const network = new NetworkOfAgent(config, {
    ...base,
    machineId,
    kv,
    ...(guard && { admit: () => guard.admit() }),
  });
  const routes: FastifyPluginAsync[] = [];
  const overlayListeners: OverlayListener[] = [];
  const longRequests = new Scope();
  let problems: () => HostProblem[] = () => [];
  const subsystems = await openSubsystems({
    config,
    machineId,
    kv,
    server,
    leader,
    security,
    storePass,
    scope,
    clock,
    logger,
    guard,
    leaderPass,
    tls: servers,
    network: network.operator,
    metrics: metrics.registry,
    alarms: () => alarmsOf(server),
    hostProblems: () => problems(),
    isRemoved: () => isRemoved,
    fatal: given.fatal,
    serve: (...plugins) => routes.push(...plugins),
    onOverlay: (listener) => overlayListeners.push(listener),
    beforeDrain: (end) => longRequests.defer(end),
    left: () => network.leave().then(given.left),
  });
  const { units, runtime, dns, balancer, images, hostFault, leaderProblems } = subsystems;
  certificateMetrics(metrics.registry, certificateFiles(config));
  const parts = {
    server,
    security,
    guard,
    images,
    hostFault,
    memory,
    dns,
    balancer,
    units: runtime,
    pass: storePass,
    network: network.current,
  };
  problems = () => hostProblems(parts, config.areUnitsRequested);
  const status = new StatusGatherer(
    { name: config.name, role: config.role, openAddresses: openAddressesOf(config), config },
    {
      ...parts,
      kv,
      leaderProblems,
      format: () => units.view.registry.format,
      probe: (urls) => probeServer(urls, servers),
    },
  );

  // The ports.
  const tls = openClientTls(config, { ...base, policy: security?.tls });
  const ports = { ...store, security, guard, metrics, tls, budget: memory.budget, clock, logger };
  const { places } = config.network;
  const networks = new Map(places.map(({ name, prefix }) => [name, prefix]));
  routes.push(
    serveRoutes(openPortRoutes, { guard }),
    serveRoutes(statusRoutes, { status: subsystems.withMaintenance(status) }),
    serveRoutes(networkRoutes, { kv, network: network.operator, networkPrefix: places[0].prefix, networks }),
  );
  const api = await openApi(config, { ...ports, routes, servers, turn });
  scope.defer(() => api.close(drainMs));
  scope.defer(() => longRequests.close());
  scope.defer(await openMonitors(config.metrics.listen, { ...health, tls, budget: memory.budget, logger }));
  scope.defer(
    await openFleetPorts(config, { ...ports, routes: runtime.fleetRoutes, access: accessOf(config) }),
  );

  // Other agents can reach this one now.
  security?.start();
  guard?.watch({ runsCommands: config.units !== "off" || config.network.mode !== "off" }).catch(given.fatal);
  await units.start();
  await network.start((...overlay) => {
    for (const listener of overlayListeners) listener(...overlay);
  });
  logger.info(
    { name: config.name, role: config.role, client: api.addresses, memory: memory.limit },
    "agent started",
  );
  return {
    kv,
    server,
    ready: server?.published ?? Promise.resolve(),
    clientAddresses: api.addresses,
    beforeStop: () => runtime.beforeStop(),
    reconfigure: (next) => runtime.reconfigure(next),
    status: () => status.status(scope.signal),
    close: () => scope.close(),
  };
}

async function assertPortsFree(config: AgentConfig): Promise<void> {
  const peer = config.store.type === "member" ? config.store.server.listenPeer : [];
  const admin = config.adminSocket
    ? [{ host: "", port: 0, path: config.adminSocket, flag: "admin-socket" }]
    : [];
  const lists = [admin, peer, config.listenClient, config.metrics.listen, config.fleet.listen];
  assertApart(lists);
  for (const address of lists.flat()) await assertListenable(address.flag, address);
}
