/**
 * Builds and starts a raft member, stage by stage (compose/). Shutdown runs in reverse through the scope. The same code runs over
 * real parts (server.ts) and simulated ones (test/simulation/cluster).
 */

import { ExtensionPoint } from "../../base/extension-point.ts";
import type { MemberId } from "../../base/ids.ts";
import { ownTurn } from "../../base/turn-budget.ts";
import { serverVersion } from "../api/ops/version.ts";
import { createAccess } from "./compose/access.ts";
import { type Components, peerHandlers, replicatedMachine } from "./compose/callbacks.ts";
import type { ComposeModules, ServerContext } from "./compose/context.ts";
import { createReplication } from "./compose/replication.ts";
import { createServices } from "./compose/services.ts";
import { recoverState } from "./compose/state.ts";
import { guardDisk } from "./disk/disk-alarm.ts";
import { raftStatus } from "./maintenance/raft-status.ts";
import { publish } from "./membership/publish.ts";
import { handOver } from "./replication/hand-over.ts";
import type { ServerParts } from "./server-parts.ts";
import type { Server, ServerOptions } from "./server-types.ts";

/** Throws ServerError, and what the parts throw; the scope closes what was opened by then. */
export async function composeServer(
  options: ServerOptions,
  // Kept out of the context, which lives as long as the server: the replayed log must be freed when it is compacted.
  { recovered, ...parts }: ServerParts,
  modules: ComposeModules,
): Promise<Server> {
  const context: ServerContext = {
    ...modules,
    options,
    parts,
    turn: modules.turn ?? ownTurn(() => modules.clock.now()),
    etcdVersion: options.etcdVersion ?? serverVersion,
    timeoutMs: 5000 + 2 * options.electionMs,
  };
  const server = new ExtensionPoint<Components>();
  const callbacks = { machine: replicatedMachine(context, server), peers: peerHandlers(context, server) };

  const { state, recovery } = await recoverState(context, recovered);
  const replication = createReplication(context, state, recovery, callbacks);
  const services = createServices(context, { ...state, ...replication });
  const components = server.provide({ ...state, ...replication, ...services });
  await start(context, components);

  const { identity, scope, logger } = context;
  const published = publish(options, {
    kv: services.kv,
    identity,
    store: state.store,
    catchUp: services.catchUp,
    signal: scope.signal,
    logger,
  });
  return { ...createAccess(context, components), ...viewOf(context, components), published };
}

async function start(
  { options, parts, identity, scope, clock, logger }: ServerContext,
  { store, raft, shell, transport, compaction, kv, maintenance, membership, diskMonitor }: Components,
): Promise<void> {
  const { quotaBytes } = options.limits;
  membership.start(scope);
  await transport.listen();
  scope.defer(() => transport.close());
  scope.defer(async () => {
    const matchOf = (id: MemberId): number => raft.progress.get(id)?.match ?? 0;
    // A voter whose disk is stalled is connected too, but its log is shorter.
    const candidates = raft.configurations.inForce.voters.toSorted((a, b) => matchOf(b) - matchOf(a));
    await handOver({ limitMs: options.electionMs, candidates }, { shell, transport, clock });
    kv.close();
    // The shell stops first, or the failure of a write that waits for disk space would be fatal.
    await Promise.all([shell.close(), parts.disk?.close()]);
    await compaction.idle();
  });
  if (parts.disk) guardDisk(parts.disk, { identity, store, kv, diskMonitor, quotaBytes, logger });
  await maintenance.checkBeforeServing();
  shell.start();
  compaction.resumeFile();
  maintenance.start(scope);
}

/** What the rest of the agent may use and observe. */
function viewOf(
  { options, parts, identity, meters, etcdVersion }: ServerContext,
  components: Components,
): Omit<Server, keyof ReturnType<typeof createAccess> | "published"> {
  const { store, raft, shell, transport, pending, appends, snapshots, kv, v2 } = components;
  const { membership, survey, diskMonitor } = components;
  return {
    identity,
    kv,
    v2,
    store,
    shell,
    raft,
    transport,
    pending,
    survey,
    quotaBytes: options.limits.quotaBytes,
    etcdVersion,
    raftStatus: () => raftStatus(raft),
    appends,
    leasesExpired: () => meters.apply.leasesExpired,
    voters: () => raft.configurations.inForce.voters,
    walBytes: () => parts.log.bytesWritten,
    isLearner: () => membership.isLearner,
    isInstalling: () => snapshots.installing !== null,
    isBehind: () => diskMonitor.isBehind,
    disk: parts.disk ?? null,
  };
}
