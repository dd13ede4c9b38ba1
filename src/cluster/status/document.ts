/**
 * The cluster as `GET /argosy/v1/status` describes it: what one agent knows, on one screen. 64-bit ids are hexadecimal
 * text, since JSON numbers lose their low bits. agent/ fills it in through `StatusSource`.
 */

import type { Problem } from "../../base/problem.ts";
import type { MemoryStatus } from "../../host/memory-guard.ts";
import type { QuorumStatus } from "../../store/server/core/quorum.ts";
import type { HostView } from "../trust/core/messages.ts";
import type { HostDrain } from "./core/drain.ts";
export interface AgentStatus {
  readonly self: {
    readonly name: string;
    /** Hexadecimal; empty for an agent without a raft member. */
    readonly memberId: string;
    readonly role: "server" | "worker";
    readonly version: string;
  };
  readonly cluster: {
    readonly id: string;
    /** Member id of the leader; null while there is none, or none is known. */
    readonly leader: string | null;
    readonly term: number;
    readonly raftIndex: number;
    readonly revision: number;
    /** See base/format.ts. Absent while the store has none. */
    readonly format?: number;
  };
  /** Servers and workers, including those that are down. A worker of a secured cluster lists only itself. */
  readonly hosts: readonly HostStatus[];
  /** Whether the cluster can lose a server. Absent on a worker, and with an external etcd. */
  readonly quorum?: QuorumStatus;
  /** Of this agent. */
  readonly memory?: MemoryStatus | undefined;
  /** Unsafe settings of this agent. */
  readonly warnings: readonly string[];
  /** True on a worker of a secured cluster: `machines` is empty, and `units` and `subnets` are those of this host. */
  readonly isOwnHostOnly?: boolean;
  /** Lists that are empty because they could not be read; `problems` says why. */
  readonly unavailable?: readonly ("machines" | "units")[];
  readonly members: readonly MemberStatus[];
  readonly machines: readonly MachineStatus[];
  readonly units: readonly UnitStatus[];
  readonly subnets: readonly SubnetStatus[];
  /** One line for each problem of this host, the store, its backups and security. `GET /problems` also has the others. */
  readonly problems: readonly string[];
  /** Why this host runs no units or has no overlay, where that is not a problem. */
  readonly off: { readonly units?: string; readonly network?: string };
  /** `problems` and `warnings` with their advice in a field of its own. */
  readonly findings: { readonly problems: readonly StatusProblem[]; readonly warnings: readonly Problem[] };
}

export interface StatusProblem extends Problem {
  /** Present if the leader lists it too. Without a `subject`, it stands for all problems of this kind. */
  readonly kind?: string;
  readonly subject?: string;
}

export interface HostStatus extends HostView {
  /** Absent if unknown, as for a witness or a host that is down. */
  readonly needsReboot?: boolean;
  /** It is this host's turn in a reboot. */
  readonly isRebooting?: boolean;
  /** Absent unless it is drained. */
  readonly drain?: HostDrain;
}

export interface MemberStatus {
  readonly id: string;
  /** Empty while the member has not published itself. */
  readonly name: string;
  readonly peerURLs: readonly string[];
  readonly clientURLs: readonly string[];
  readonly isLearner: boolean;
  readonly leader: boolean;
  /** As this agent sees it; null where it does not look (a follower of another follower). */
  readonly reachable: boolean | null;
}

export interface MachineStatus {
  readonly id: string;
  readonly name: string;
  readonly ip: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly state: "live" | "suspect" | "gone";
  /** Milliseconds since its last report. */
  readonly lastReportMs: number;
  /** How many units are assigned to it. */
  readonly units: number;
  /** What replicas may reserve. Absent on a host that runs none. */
  readonly capacity?: Resources | undefined;
  /** What its replicas reserve with CPU= and Memory=. */
  readonly reserved?: Resources;
  readonly draining?: boolean;
  /** An update has been installed that takes effect at the next boot. */
  readonly needsReboot?: boolean | undefined;
}

export interface Resources {
  /** 1000 is one CPU. */
  readonly cpuMillis: number;
  readonly memoryBytes: number;
}

export interface UnitStatus {
  readonly name: string;
  readonly desired: string;
  readonly current: string;
  /** Machine id; empty while unassigned. */
  readonly machine: string;
  /** Like `sub`, empty without a current report from its host. */
  readonly active: string;
  readonly sub: string;
  /** Absent if there were none. Like `exitStatus`, also absent without a current report. */
  readonly restarts?: number;
  /** Absent until the main process has ended. */
  readonly exitStatus?: number;
}

export interface SubnetStatus {
  readonly subnet: string;
  readonly publicIp: string;
  readonly backend: string;
  /** Whether it is this host's own. */
  readonly self: boolean;
}

/** Where the status comes from. Rejects with AgentError only when nothing at all can be said. */
export interface StatusSource {
  status(signal: AbortSignal): Promise<AgentStatus>;
}
