/** Gathers what `agent status` shows from the parts of this agent (document.ts says what each field means). */

import { anonymous } from "../api/v3/gate.ts";
import { hex, type MemberId } from "../base/ids.ts";
import { type Problem, problemOfText, problemText } from "../base/problem.ts";
import { agentVersion } from "../base/version.ts";
import { storeProblem } from "../client/store-problem.ts";
import type { AgentConfig } from "../config/config.ts";
import { plainOverlayProblem } from "../network/core/exposure.ts";
import type { NetworkModule } from "../network/shell/module.ts";
import { type KvClient, KvError } from "../store/kv.ts";
import { statusOfKvError } from "../store/wire/status.ts";
import type { Security } from "../trust/security.ts";
import type { AgentStatus, MemberStatus, StatusProblem, StatusSource, SubnetStatus } from "./document.ts";
import { type HostParts, hostProblems } from "./host-problems.ts";
import { plainHosts } from "./plain-hosts.ts";
import type { UnitsStatus } from "./units.ts";

interface StatusOptions {
  readonly name: string;
  readonly role: "server" | "worker";
  readonly openAddresses?: readonly string[];
  readonly config?: Pick<AgentConfig, "units" | "areUnitsRequested" | "network">;
}

type Probe = (clientUrls: readonly string[]) => Promise<boolean | null>;
type UnitsPart = Omit<UnitsStatus, "problem"> & Pick<AgentStatus, "unavailable">;

const backupProblemsMax = 5;

const unitsUnavailable: UnitsPart = {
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
  readonly hostFault?: () => string | null;
  readonly backups?: { status(): Promise<{ readonly problems: readonly string[] } | null> };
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
    const problems: StatusProblem[] = [];
    const isOwnHostOnly = Boolean(this.#modules.security) && this.#modules.server === null;
    const reading = isOwnHostOnly
      ? this.#clusterIfReachable(signal, problems)
      : this.#cluster(signal, problems);
    const [cluster, probed, { reported, ...units }, secured, warnings, refusal] = await Promise.all([
      reading,
      reading.then(({ members }) => (this.#modules.security ? members : this.#probed(members))),
      isOwnHostOnly
        ? { machines: [], reported: [], units: this.#modules.units?.localStatus() ?? [] }
        : this.#unitStatus(problems),
      this.#modules.security?.status(),
      this.#warnings(signal),
      this.#config?.units === "off" ? null : this.#modules.guard?.refusal(),
    ]).catch(throwExplained);
    const off: { units?: string; network?: string } = {};
    if (this.#config?.units === "off") off.units = "disabled by --units off";
    if (this.#config?.network.mode === "off") off.network = "disabled by --network off";
    const driverProblem = isOwnHostOnly ? null : this.#modules.units?.problem;
    const areUnitsWanted = this.#config?.areUnitsRequested || units.units.length > 0;
    if (driverProblem && !areUnitsWanted) off.units = driverProblem;
    if (refusal) (areUnitsWanted ? problems : warnings).push(problemIn("units", refusal));
    problems.push(...(secured?.problems ?? []).map(problemOfText));
    const subject = this.#self.name;
    const hostFault = this.#modules.hostFault?.();
    if (hostFault) problems.push({ ...problemOfText(hostFault), kind: "host-faulty", subject });
    else if (this.#modules.server?.disk?.isLow)
      problems.push({ problem: "store: this server's disk is almost full", advice: "free some space" });
    for (const { cause: _, ...each } of hostProblems(this.#modules, areUnitsWanted && !isOwnHostOnly))
      problems.push({ ...each, subject });
    const network = this.#modules.network();
    if (network && !isOwnHostOnly) problems.push(...plainOverlays(network, secured?.unencrypted ?? []));
    const { name, isWanted, problem } = network?.status() ?? {};
    if (problem && !isWanted && name === "default") off.network = problem;
    const balancer = this.#modules.balancer?.report;
    for (const port of balancer?.busyPorts ?? [])
      warnings.push({
        problem: `port ${port} is not published on this host because another program listens on it`,
        advice: "",
      });
    const failed = (await this.#modules.backups?.status())?.problems ?? [];
    problems.push(
      ...failed
        .slice(0, backupProblemsMax)
        .map((text) => ({ ...problemOfText(text), kind: "backup-failed" })),
    );
    if (failed.length > backupProblemsMax)
      problems.push({
        problem: `backups have ${failed.length - backupProblemsMax} more problems`,
        advice: "see agent backup status",
      });
    const distinct = new Map(problems.map((problem) => [problemText(problem), problem]));
    const memberId = this.#modules.server ? hex(this.#modules.server.identity.memberId) : "";
    const self = { ...this.#self, memberId, version: agentVersion };
    return {
      self,
      ...cluster,
      hosts: secured?.hosts ?? plainHosts(self, probed, reported),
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
      problems: [...distinct.keys()],
      findings: { problems: [...distinct.values()], warnings },
    };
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
  async #clusterIfReachable(
    signal: AbortSignal,
    problems: Problem[],
  ): Promise<Pick<AgentStatus, "cluster" | "members">> {
    try {
      return await this.#cluster(AbortSignal.any([signal, AbortSignal.timeout(2000)]), problems);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      problems.push({
        problem: "store: no server can be reached with this host's certificate",
        advice: "if this host was removed, run agent reset",
      });
      return { cluster: { id: "", leader: null, term: 0, raftIndex: 0, revision: 0 }, members: [] };
    }
  }

  async #cluster(
    signal: AbortSignal,
    problems: StatusProblem[],
  ): Promise<Pick<AgentStatus, "cluster" | "members">> {
    const status = await this.#modules.kv.status({}, { signal });
    const list = await this.#modules.kv.memberList({}, { signal });
    const leader = status.leader === 0n ? null : status.leader;
    if (leader === null)
      problems.push({
        problem: "store: no leader",
        advice: "is a majority of the members running and reachable?",
      });
    // Alarms: NOSPACE refuses writes, CORRUPT everything (etcd.md 8.1).
    for (const error of status.errors.filter((text) => text.includes("alarm:"))) {
      const disk = error.includes("NOSPACE") ? 'docs/guide/maintenance.md, "Full disk", and ' : "";
      problems.push({
        problem: `store: ${inHex(error.trim())}`,
        advice: `see ${disk}docs/reference/storage.md, "Compaction and the quota"`,
        kind: "store-alarm",
      });
    }
    const format = this.#modules.format?.() ?? 0;
    return {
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

  async #unitStatus(problems: Problem[]): Promise<UnitsPart> {
    const units = this.#modules.units;
    if (!units) return unitsUnavailable;
    try {
      const { problem, ...status } = await units.status();
      if (problem) problems.push(problemIn("units", problem));
      return { ...status, unavailable: problem ? ["machines"] : [] };
    } catch (error) {
      problems.push(problemIn("units", reasonOf(error)));
      return unitsUnavailable;
    }
  }
}

/** `unencrypted` are the addresses of the hosts that joined with `--no-encrypt`. */
function plainOverlays(network: NetworkModule, unencrypted: readonly string[]): Problem[] {
  const { name, configText } = network.status();
  const hosts = network
    .leases()
    .filter((lease) => lease.network === name)
    .map(({ publicIp }) => ({ address: publicIp, allowsUnencrypted: unencrypted.includes(publicIp) }));
  const problem = configText ? plainOverlayProblem(configText, hosts) : null;
  return problem ? [problem] : [];
}

function throwExplained(error: unknown): never {
  throw error instanceof KvError ? new KvError(error.code, storeProblem(error), { cause: error }) : error;
}

/** etcd names the member of an alarm in decimal; the table has ids in hex. */
function inHex(alarm: string): string {
  return alarm.replace(/memberID:(\d+)/, (_, id: string) => `member ${hex(BigInt(id))}`);
}

/** Many a KvError has only its code for a message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof KvError) || error.message !== error.code) return storeProblem(error);
  return statusOfKvError(error).message.replace(/^etcdserver: /, "the store: ");
}

function problemIn(subsystem: string, message: string): Problem {
  return problemOfText(`${subsystem}: ${message}`);
}
