/**
 * The units of this agent as its other parts see them: the module (units/shell), its HTTP fronts, and its share of the
 * status screen. An agent that has no way to run any, or `--units off`, runs none but still answers for the cluster.
 */

import type { FastifyPluginAsync } from "fastify";
import { serveRoutes } from "../../api/serve-routes.ts";
import { IngressUnit } from "../ingress/host/ingress-unit.ts";
import type { ClusterView } from "../replicas/core/volume-gate.ts";
import { LocalReplicas } from "../replicas/host/local-replicas.ts";
import { watchOffer } from "../replicas/host/offer.ts";
import {
  type DriverProbe,
  openUnitDriver,
  replicaOptions,
  unitsStopWithAgent,
  usesSystemd,
} from "../replicas/host/open-driver.ts";
import { ReplicaDriver } from "../replicas/host/replica-driver.ts";
import type { Admission, CheckCounts, ClusterDns, PinnedImages } from "../replicas/host/replica-host.ts";
import {
  goalOf,
  isState,
  recordKeys,
  type ServiceState,
  type Version,
} from "../services/core/records.ts";
import { asPrefix } from "../spec/volumes.ts";
import { messageOf } from "../../base/errors.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import { agentVersion } from "../../base/version.ts";
import type { AgentConfig } from "../../config/config.ts";
import { addressForOthers } from "../../host/primary-address.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { OverlayAttacher } from "../../network/shell/cni/attacher.ts";
import type { KvClient } from "../../store/kv.ts";
import { engineRoutes } from "../../units/api/peer.ts";
import { fleetApi } from "../../units/api/plugin.ts";
import { machineRoutes, unitRoutes } from "../../units/api/routes.ts";
import { fleetVersion } from "../../units/api/version.ts";
import type { UnitDriver } from "../../units/core/driver.ts";
import { UnitsError } from "../../units/core/errors.ts";
import type { Registry } from "../../units/core/registry.ts";
import { reservationOf } from "../../units/core/replica.ts";
import { drainingKey } from "../../units/core/report.ts";
import type { HostsService, MachineView, UnitStateView, UnitView } from "../../units/core/service.ts";
import { historyOf } from "../../units/core/state.ts";
import { incarnationOf } from "../../units/shell/incarnation.ts";
import { NodePeerHttp } from "../../units/shell/peer-http.ts";
import type { LeaderLocator, PassHolder } from "../../units/shell/ports.ts";
import { UnitsModule, type UnitsModules } from "../../units/shell/units.ts";
import { writeNeedrestartConfig } from "../../units/systemd/needrestart.ts";
import type { AgentStatus, MachineStatus, UnitStatus } from "../../status/document.ts";

/** Systemd gives a service 90 s to stop, unless it is told otherwise. */
const leaveMs = 60_000;

export interface UnitsOfAgent {
  readonly module: UnitsModule;
  readonly replicas: LocalReplicas;
  readonly cluster: ClusterView;
  readonly ingressUnit: IngressUnit;
  /** Why this host runs no units at this moment, or null. */
  readonly problem: string | null;
  /** For the client port. */
  readonly routes: readonly FastifyPluginAsync[];
  /** For the ports that serve only fleet's API. */
  readonly fleetRoutes: readonly FastifyPluginAsync[];
  /** What has to be done before the agent is closed: its units are handed over if it is to leave, or its host shuts down. */
  beforeStop(): Promise<void>;
  /** Takes over what of another configuration can change while units run: metadata and this machine's address. */
  reconfigure(config: AgentConfig): void;
  /** Call it once, when the network has started. Replicas on the overlay wait for it. */
  readonly useOverlay: (attacher: OverlayAttacher | null) => void;
  /** Begins to report and to run units, and the engine where it leads; call it when the fronts are reachable. */
  start(): Promise<void>;
  /** Units are there without an engine too; then no machines are. Rejects with AgentError while the store does not answer. */
  status(): Promise<UnitsStatus>;
  /** See UnitDriver. Undefined under systemd. */
  shimsOf(unit: string): readonly number[] | undefined;
  /** Only the units that this host has loaded. */
  localStatus(): UnitStatus[];
}

/** The units' share of the status screen; `problem` says why nothing is known of machines. */
export type UnitsStatus = Pick<AgentStatus, "machines" | "units"> & {
  readonly problem: string | null;
  /** As `machines`, and also those that are gone without having left. */
  readonly reported: readonly MachineView[];
};

/** Looks for a way to run units; nothing runs before `start`. The module is closed with the scope. */
export async function openUnits(
  config: AgentConfig,
  options: { machineId: string; memberId: string },
  modules: Pick<UnitsModules, "startController" | "findHost"> & {
    /** Fetches the secrets of a replica on this host, by name. */
    fetchSecrets?: (unit: string) => Promise<ReadonlyMap<string, Uint8Array>>;
    images?: () => Promise<PinnedImages>;
    admission?: Admission;
    dns?: ClusterDns;
    checks?: CheckCounts;
    kv: KvClient;
    leader: LeaderLocator;
    /** What this agent shows to the others, where it has something. */
    pass: PassHolder;
    /** For the client ports of others. */
    tls: Dialing;
    scope: Scope;
    clock: Clock;
    logger: Logger;
    /** This host has left, as an operator asked: the agent is to end. */
    left: () => void | Promise<void>;
  },
): Promise<UnitsOfAgent> {
  const { scope, clock } = modules;
  const logger = modules.logger.child({ module: "units" });
  const { fetchSecrets, images, dns, admission, checks } = modules;
  const overlay = Promise.withResolvers<OverlayAttacher | null>();
  const replicas = replicaOptions(config.dataDir, (await usesSystemd(config)) ? "systemd" : "embedded");
  const local = new LocalReplicas();
  const cluster: ClusterView = {
    machine: options.machineId,
    get registry() {
      return units.view.registry;
    },
    isSoleWriter: (service, version, path) => isSoleWriter(units.view.registry, service, version, path),
  };
  const replicaModules = {
    local,
    cluster,
    clock,
    logger,
    overlay: overlay.promise,
    ...(fetchSecrets && { fetchSecrets }),
    ...(images && { images }),
    ...(admission && { admission }),
    ...(dns && { dns }),
    ...(checks && { checks }),
  };
  const ingressUnit = new IngressUnit();
  let manager: UnitDriver | undefined;
  const openDriver = async (isFirst: boolean): Promise<DriverProbe> => {
    const opened = await openUnitDriver({ ...config, ...options, isFirst }, { clock, logger });
    if (!opened.driver) return opened;
    manager = opened.driver;
    if (replicas.driver === "systemd")
      await writeNeedrestartConfig().catch((error: unknown) =>
        logger.warn({ problem: messageOf(error) }, "cannot exempt the cluster's units from needrestart"),
      );
    return {
      driver: new ReplicaDriver(replicas, { ...replicaModules, inner: ingressUnit.share(opened.driver) }),
    };
  };
  const probe = await openDriver(true);
  let problem = probe.driver === null && config.units !== "off" ? probe.reason : null;
  if (problem !== null) logger.warn({ problem }, "cannot run units on this host");
  const reopenDriver = async (): Promise<UnitDriver | null> => {
    const { driver } = await openDriver(false);
    if (driver) problem = null;
    return driver;
  };
  const mayHaveDriver = probe.driver !== null || probe.mayCome === true;
  const http = new NodePeerHttp(modules);
  scope.defer(() => http.close());
  const units: UnitsModule = new UnitsModule(
    {
      ...options,
      version: agentVersion,
      clientUrl: config.advertiseClientUrls[0]!,
      ...incarnationOf(config.dataDir),
      name: config.name,
      primaryIp: addressOf(config),
      metadata: config.metadata,
      agentTtlMs: config.agentTtlMs,
    },
    { ...modules, driver: probe.driver, ...(mayHaveDriver && { reopenDriver }), logger, http },
  );
  scope.defer(() => units.close());
  units.view.onChange(() => local.changed());
  if (mayHaveDriver) scope.defer(watchOffer(replicas, replicaModules, (offer) => units.describe({ offer })));
  const fleetRoutes = [fleetApi({ version: fleetVersion }, { units }), serveRoutes(unitRoutes, { units })];
  let leaving: Promise<void> | null = null;
  const leave = (): Promise<void> => {
    leaving ??= units.leave(leaveMs).finally(() => ingressUnit.leave());
    return leaving;
  };
  const hosts: HostsService = {
    leave: (how) => (how?.keepsRunning ? leave() : leave().then(modules.left)),
    forgetMachine: (id) => units.forgetMachine(id),
  };
  return {
    module: units,
    replicas: local,
    cluster,
    ingressUnit,
    useOverlay: overlay.resolve,
    get problem() {
      return problem;
    },
    fleetRoutes,
    routes: [...fleetRoutes, serveRoutes(engineRoutes, { units }), serveRoutes(machineRoutes, { hosts })],
    async beforeStop() {
      if (mayHaveDriver && (config.onStop === "leave" || (await unitsStopWithAgent(config)))) await leave();
    },
    reconfigure(next) {
      units.describe({ primaryIp: addressOf(next), metadata: next.metadata });
    },
    start: () => units.start(),
    shimsOf: (unit) => manager?.shimsOf?.(unit),
    localStatus: () =>
      units.localUnits().map(({ name, launched, active, sub, ...rest }) => {
        const state = launched ? "launched" : "loaded";
        return {
          name,
          desired: state,
          current: state,
          machine: options.machineId,
          active,
          sub,
          ...historyOf(rest),
        };
      }),
    status: async () => statusOf(await units.units(), await stateOrNone(units)),
  };
}

function isSoleWriter({ records }: Registry, service: string, version: number, path: string): boolean {
  const read = (key: string): unknown => {
    try {
      return JSON.parse(records.get(key)?.value ?? "null");
    } catch {
      return null;
    }
  };
  const state = read(recordKeys.state(service)) as ServiceState;
  if (!isState(state, service)) return false;
  const { replicas } = goalOf(state) ?? state.target;
  const shared = (read(recordKeys.version(service, version)) as Version | null)?.spec?.sharedPaths ?? [];
  return (
    replicas !== "all" && replicas <= 1 && !shared.some((each) => asPrefix(path).startsWith(asPrefix(each)))
  );
}

interface KnownState {
  readonly machines: readonly MachineView[];
  readonly states: readonly UnitStateView[];
  readonly problem: string | null;
}

async function stateOrNone(units: UnitsModule): Promise<KnownState> {
  try {
    const [machines, states] = await Promise.all([units.machines({ withLost: true }), units.states()]);
    return { machines, states, problem: null };
  } catch (error) {
    if (!(error instanceof UnitsError) || error.code !== "units.no-leader") throw error;
    return { machines: [], states: [], problem: error.message };
  }
}

/** The address that other machines show for this one (fleet.md 1.3, primaryIP). */
function addressOf(config: AgentConfig): string {
  const advertised = new URL(config.advertiseClientUrls[0]!).hostname;
  return config.network.publicIps.ipv4 ?? addressForOthers(advertised);
}

function statusOf(units: readonly UnitView[], cluster: KnownState): UnitsStatus {
  const assigned = Map.groupBy(units, ({ machineId }) => machineId);
  // Of a global unit the last machine's; of others that of the machine which is to have it.
  const states = new Map(cluster.states.map((state) => [state.name, state]));
  const targets = new Map(units.map(({ name, machineId }) => [name, machineId]));
  for (const state of cluster.states)
    if (targets.get(state.name) === state.machineId) states.set(state.name, state);
  return {
    problem: cluster.problem,
    reported: cluster.machines,
    machines: cluster.machines
      .filter(({ condition }) => condition !== "gone")
      .map(
        (machine): MachineStatus => ({
          id: machine.id,
          name: machine.name,
          ip: machine.primaryIp,
          metadata: machine.metadata,
          state: machine.condition,
          lastReportMs: machine.lastReportMs,
          units: assigned.get(machine.id)?.length ?? 0,
          capacity: machine.offer && {
            cpuMillis: machine.offer.cpuMillis,
            memoryBytes: machine.offer.memoryBytes,
          },
          reserved: reservationOf(assigned.get(machine.id) ?? []),
          draining: machine.draining || machine.metadata[drainingKey] === "true",
        }),
      ),
    units: units.map((unit): UnitStatus => {
      const state = states.get(unit.name);
      return {
        name: unit.name,
        desired: unit.desiredState,
        current: unit.currentState ?? "",
        machine: unit.machineId ?? "",
        active: state?.active ?? "",
        sub: state?.sub ?? "",
        ...historyOf(state),
      };
    }),
  };
}
