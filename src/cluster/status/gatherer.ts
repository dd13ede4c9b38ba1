/** Gathers what `agent status` shows from the parts of this agent (document.ts says what each field means). */

import { hex, type MemberId } from "../../base/ids.ts";
import { type Problem, problemOfText, problemText } from "../../base/problem.ts";
import { agentVersion } from "../../base/version.ts";
import { anonymous } from "../../store/api/v3/gate.ts";
import { storeProblem } from "../../store/client/store-problem.ts";
import { type KvClient, KvError } from "../../store/state/kv.ts";
import { statusOfKvError } from "../../store/state/wire/status.ts";
import type { AgentSettings } from "../settings.ts";
import type { HostView } from "../trust/core/messages.ts";
import type { Security } from "../trust/security.ts";
import type { AgentStatus, MemberStatus, StatusProblem, StatusSource, SubnetStatus } from "./document.ts";
import { type HostParts, hostProblems } from "./host-problems.ts";
import { plainHosts } from "./plain-hosts.ts";
import { sharedProblems } from "./shared-problems.ts";
import type { UnitsStatus } from "./units.ts";

interface StatusOptions {
  readonly name: string;
  readonly role: "server" | "worker";
  readonly openAddresses?: readonly string[];
  readonly config?: Pick<AgentSettings, "units" | "areUnitsRequested" | "network">;
}

type Probe = (clientUrls: readonly string[]) => Promise<boolean | null>;
type UnitsPart = UnitsStatus & Pick<AgentStatus, "unavailable">;
type ClusterPart = Pick<AgentStatus, "cluster" | "members"> & { readonly alarms: readonly string[] };

const unitsUnavailable: UnitsPart = {
  problem: null,
  machines: [],
  reported: [],
  units: [],
  unavailable: ["machines", "units"],
};

interface StatusModules extends HostParts {
  readonly kv: KvClient;
  readonly security?: Security | null;
  readonly probe?: Probe;
  readonly format?: () => number;
  /** Those in the leader's list that concern the store, its backups and security. Null if there is no list. */
  readonly leaderProblems?: () => Promise<readonly (StatusProblem & { readonly id: string })[] | null>;
}

export class StatusGatherer implements StatusSource {
  readonly #self: Pick<StatusOptions, "name" | "role">;
  readonly #openAddresses: readonly string[];
  readonly #config: StatusOptions["config"];
  readonly #modules: StatusModules;

  constructor({ name, role, openAddresses = [], config }: StatusOptions, modules: StatusModules) {
    this.#self = { name, role };
    this.#openAddresses = openAddresses;
    this.#config = config;
    this.#modules = modules;
  }

  async status(signal: AbortSignal): Promise<AgentStatus> {
    const isOwnHostOnly = Boolean(this.#modules.security) && this.#modules.server === null;
    const reading = isOwnHostOnly ? this.#clusterIfReachable(signal) : this.#cluster(signal);
    const [{ alarms, ...cluster }, probed, listed, unitsPart, secured, warnings, refusal] = await Promise.all(
      [
        reading,
        reading.then(({ members }) => (this.#modules.security ? members : this.#probed(members))),
        reading.then(({ cluster }) =>
          cluster.leader && !isOwnHostOnly ? this.#modules.leaderProblems?.() : null,
        ),
        isOwnHostOnly
          ? { problem: null, machines: [], reported: [], units: this.#modules.units?.localStatus() ?? [] }
          : this.#unitStatus(),
        this.#modules.security?.status(),
        this.#warnings(signal),
        this.#config?.units === "off" ? null : this.#modules.guard?.refusal(),
      ],
    ).catch(throwExplained);
    const { reported, problem: unitsProblem, ...units } = unitsPart;
    const off: { units?: string; network?: string } = {};
    if (this.#config?.units === "off") off.units = "disabled by --units off";
    if (this.#config?.network.mode === "off") off.network = "disabled by --network off";
    const driverProblem = isOwnHostOnly ? null : this.#modules.units?.problem;
    const areUnitsWanted = this.#config?.areUnitsRequested || units.units.length > 0;
    if (driverProblem && !areUnitsWanted) off.units = driverProblem;
    if (refusal && !areUnitsWanted) warnings.push(problemIn("units", refusal));
    const network = this.#modules.network();
    const { name, isWanted, problem } = network?.status() ?? {};
    if (problem && !isWanted && name === "default") off.network = problem;
    const balancer = this.#modules.balancer?.report;
    for (const port of balancer?.busyPorts ?? [])
      warnings.push({
        problem: `port ${port} is not published on this host because another program listens on it`,
        advice: "",
      });
    const memberId = this.#modules.server ? hex(this.#modules.server.identity.memberId) : "";
    const self = { ...this.#self, memberId, version: agentVersion };
    const hosts = secured?.hosts ?? plainHosts(self, probed, reported);
    const seen = sharedProblems({ alarms, network: isOwnHostOnly ? null : network, secured });
    const shared = new Map([...seen, ...(listed ?? [])].map((each) => [each.id, each])).values();
    const problems = [
      ...storeProblems(cluster, hosts, unitsProblem),
      ...this.#ownProblems(areUnitsWanted && !isOwnHostOnly, refusal),
      ...Array.from(shared, ({ problem, advice, kind }) => ({ problem, advice, ...(kind && { kind }) })),
    ];
    return {
      self,
      ...cluster,
      hosts,
      isOwnHostOnly,
      memory: this.#modules.memory?.status(),
      warnings: warnings.map(problemText),
      ...units,
      subnets: (network?.leases() ?? [])
        .filter(({ self }) => self || !isOwnHostOnly)
        .map(
          (lease): SubnetStatus => ({
            subnet: lease.subnet,
            publicIp: lease.publicIp,
            backend: lease.backend,
            self: lease.self,
          }),
        ),
      off,
      problems: problems.map(problemText),
      findings: { problems, warnings },
    };
  }

  /** What this host reports to the leader. */
  #ownProblems(areUnitsWanted: boolean, refusal: string | null | undefined): StatusProblem[] {
    const fault = this.#modules.hostFault?.();
    const all = [
      ...(fault ? [{ ...problemOfText(fault), kind: "host-faulty" }] : []),
      ...hostProblems(this.#modules, areUnitsWanted, refusal),
    ];
    return all.map(({ problem, advice, kind }) => ({ problem, advice, kind, subject: this.#self.name }));
  }

  async #warnings(signal: AbortSignal): Promise<Problem[]> {
    if (this.#openAddresses.length === 0) return [];
    const isOpen = this.#modules.server
      ? !this.#modules.server.store.auth.table.enabled
      : await this.#servesAnonymous(signal);
    const danger = "anyone who can connect can read and write all keys";
    const problem = `no authentication on ${this.#openAddresses.join(", ")}: ${danger}`;
    return isOpen ? [{ problem, advice: "see docs/guide/compat/security.md" }] : [];
  }

  #servesAnonymous(signal: AbortSignal): Promise<boolean> {
    const request = { key: Buffer.of(0), serializable: true };
    return this.#modules.kv.range(request, { signal, caller: { ...anonymous, isRelayed: true } }).then(
      () => true,
      () => false,
    );
  }

  /** A worker that is cut off still shows its own state. */
  async #clusterIfReachable(signal: AbortSignal): Promise<ClusterPart> {
    try {
      return await this.#cluster(AbortSignal.any([signal, AbortSignal.timeout(2000)]));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return {
        cluster: { id: "", leader: null, term: 0, raftIndex: 0, revision: 0 },
        members: [],
        alarms: [],
      };
    }
  }

  async #cluster(signal: AbortSignal): Promise<ClusterPart> {
    const status = await this.#modules.kv.status({}, { signal });
    const list = await this.#modules.kv.memberList({}, { signal });
    const leader = status.leader === 0n ? null : status.leader;
    const format = this.#modules.format?.() ?? 0;
    return {
      // etcd's Status call has them only as text (etcd.md 8.1).
      alarms: status.errors.flatMap((error) => /alarm:(\w+)/.exec(error)?.[1] ?? []),
      cluster: {
        id: hex(status.header?.cluster_id ?? 0n),
        leader: leader === null ? null : hex(leader),
        term: Number(status.raftTerm),
        raftIndex: status.raftIndex,
        revision: status.header?.revision ?? 0,
        ...(format > 0 && { format }),
      },
      members: list.members.map(
        (member): MemberStatus => ({
          id: hex(member.ID),
          name: member.name,
          peerURLs: member.peerURLs,
          clientURLs: member.clientURLs,
          isLearner: member.isLearner,
          leader: member.ID === leader,
          reachable: this.#reachable(member.ID as MemberId),
        }),
      ),
    };
  }

  #reachable(member: MemberId): boolean | null {
    if (!this.#modules.server) return null;
    return (
      member === this.#modules.server.identity.memberId || this.#modules.server.transport.active().has(member)
    );
  }

  #probed(members: readonly MemberStatus[]): Promise<MemberStatus[]> {
    return Promise.all(
      members.map(async (member) => ({
        ...member,
        reachable: member.reachable ?? (await this.#modules.probe?.(member.clientURLs)) ?? null,
      })),
    );
  }

  async #unitStatus(): Promise<UnitsPart> {
    const units = this.#modules.units;
    if (!units) return unitsUnavailable;
    try {
      const status = await units.status();
      return { ...status, unavailable: status.problem ? ["machines"] : [] };
    } catch (error) {
      return { ...unitsUnavailable, problem: reasonOf(error) };
    }
  }
}

/** Why this host cannot read the cluster's state. No leader can report that. */
function storeProblems(
  { cluster }: Pick<AgentStatus, "cluster">,
  hosts: readonly HostView[],
  unitsProblem: string | null,
): Problem[] {
  if (cluster.id === "")
    return [
      {
        problem: "store: no server can be reached with this host's certificate",
        advice: "if this host was removed, run agent reset",
      },
    ];
  if (cluster.leader !== null) return unitsProblem ? [problemIn("units", unitsProblem)] : [];
  const down = hosts.filter(({ role, state }) => role === "server" && state === "down");
  const names = down.map(({ name }) => name).join(", ");
  return [
    {
      problem: `store: no leader${names && `, and this host cannot reach ${names}`}`,
      advice:
        "start a majority of the servers, and check the network between them; if they are lost for good, see docs/guide/disaster-recovery.md",
    },
  ];
}

function throwExplained(error: unknown): never {
  throw error instanceof KvError ? new KvError(error.code, storeProblem(error), { cause: error }) : error;
}

/** Many a KvError has only its code for a message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof KvError) || error.message !== error.code) return storeProblem(error);
  return statusOfKvError(error).message.replace(/^etcdserver: /, "the store: ");
}

function problemIn(subsystem: string, message: string): Problem {
  return problemOfText(`${subsystem}: ${message}`);
}
