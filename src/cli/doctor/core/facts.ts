/** The measurements that `agent doctor` bases its results on. */

import type { HostProgram } from "../../../apps/replicas/runtime/core/programs.ts";
import type { RouteList } from "../../../apps/traffic/ingress/core/views.ts";
import type { Problem } from "../../../base/problem.ts";
import type { DiskReport } from "../../../units/core/host-checks.ts";

/** A fact that could not be collected, with the reason. */
export interface Unknown {
  readonly unknown: string;
}

export type Maybe<Fact> = Fact | Unknown;

export function isUnknown<Fact>(fact: Maybe<Fact>): fact is Unknown {
  return typeof fact === "object" && fact !== null && "unknown" in fact;
}

export interface Facts {
  /** Milliseconds since 1970. */
  readonly now: number;
  readonly role: "server" | "worker";
  /** Created by `agent init` or `agent join`, or about to be. */
  readonly isSecured: boolean;
  /** True if the agent is stopped, and the facts are based on default flags. */
  readonly areFlagsAssumed: boolean;
  readonly agent: AgentFacts;
  readonly kernel: KernelFacts;
  readonly programs: readonly HostProgram[];
  /** unattended-upgrades is set to reboot this host. */
  readonly rebootsItself?: boolean;
  /** The rule that rsyslog lacks, and its file. */
  readonly missingRsyslogRule?: { readonly rule: string; readonly path: string };
  /** Null if no replica on this host has an overlay address. */
  readonly replica: Maybe<ReplicaFacts | null>;
  readonly disks: readonly DiskFacts[];
  readonly diskFault?: DiskReport | undefined;
  /** Durations of synchronous writes where the write-ahead log is. */
  readonly fsync: Maybe<{ readonly path: string; readonly samplesMs: readonly number[] }>;
  readonly memory: MemoryFacts;
  readonly ports: readonly PortFacts[];
  /** `unprobed` gives the reasons why hosts are missing from `probes`. */
  readonly links: Maybe<{ readonly probes: readonly LinkProbe[]; readonly unprobed: readonly string[] }>;
  /** `obstacles` are other programs' rules that may drop overlay traffic. Null without an overlay. */
  readonly firewall: Maybe<{ readonly hasProgram: boolean; readonly obstacles: readonly Problem[] } | null>;
  /** Empty without an overlay. */
  readonly overlay: Maybe<readonly OverlayPeer[]>;
  readonly certificates: readonly Maybe<CertificateFacts | { readonly damage: string }>[];
  /** Null without routes. */
  readonly ingress: Maybe<IngressFacts | null>;
  readonly versions: Maybe<VersionFacts>;
  /** Addresses outside loopback that accept any client, and any peer. */
  readonly open: { readonly clients: Maybe<readonly string[]>; readonly peers: readonly string[] };
}

export type AgentFacts =
  | { readonly state: "new" | "stopped" }
  | { readonly state: "running"; readonly problems: Maybe<readonly string[]> }
  | { readonly state: "unresponsive"; readonly error: string };

export interface KernelFacts {
  /** Null without an overlay. `problem` says what the kernel lacks and how to add it. */
  readonly backend: Maybe<{ readonly name: string; readonly problem: Problem | null } | null>;
  /** Null if the host runs no units. */
  readonly hasMemoryCgroup: boolean | null;
}

export type DiskFacts = Maybe<{
  readonly path: string;
  readonly freeBytes: number;
  readonly totalBytes: number;
}>;

export interface MemoryFacts {
  /** The limit that the agent plans with. */
  readonly limitBytes: number;
  /** The limit that the kernel enforces. */
  readonly availableBytes: number;
  /** The used fractions of the budget's shares; null unless the agent responds. */
  readonly used: { readonly index: number; readonly clients: number } | null;
}

export type PortFacts = { readonly address: string; readonly flag: string } & (
  | { readonly state: "own" | "free" }
  | { readonly state: "taken"; readonly holder: string | null }
  | { readonly state: "unusable"; readonly error: string }
);

export interface LinkProbe {
  readonly host: string;
  readonly kind: "client" | "peer";
  readonly address: string;
  /** Why no TCP connection was made, or null. */
  readonly error: string | null;
  /** The response's Date header, and this host's time before the request and after the response. */
  readonly time: { readonly date: number; readonly sent: number; readonly received: number } | null;
}

export interface OverlayPeer {
  readonly publicIp: string;
  readonly state: "ok" | "unreachable" | "mtu" | "checksum" | "tcp-silent" | "ping-silent";
  readonly pathMtu: number | null;
  readonly advice: string | null;
  /** Absent if the state is `ok`. */
  readonly finding?: Problem;
}

export interface ServiceTarget {
  /** A loopback port is tested from the host, because a replica has a loopback address of its own. */
  readonly kind: "virtual IP" | "published port" | "loopback port";
  readonly service: string;
  readonly address: string;
  readonly port: number;
  /** One of the replicas behind it. */
  readonly backend: { readonly address: string; readonly port: number };
}

type TcpOutcome = "open" | "closed" | "silent" | "unreachable";

/** The results of probes from the network namespace of the replica `unit`. */
export interface ReplicaFacts {
  readonly unit: string;
  readonly dns: {
    readonly server: string;
    readonly name: string;
    /** The code of node:dns for the query over UDP, or null. */
    readonly error: string | null;
    readonly acceptsTcp: boolean;
  };
  /** `direct` is the result of a connection from the host to the backend. */
  readonly probes: readonly (ServiceTarget & { readonly outcome: TcpOutcome; readonly direct: TcpOutcome })[];
}

export interface IngressFacts extends RouteList {
  /** Empty if this host runs no proxy. `holder` is null if the listener's process cannot be seen. */
  readonly ports: readonly {
    readonly port: number;
    readonly isOpen: boolean;
    readonly holder: string | null;
  }[];
  readonly blocked: Maybe<readonly { readonly firewall: string; readonly ports: readonly number[] }[]>;
  /** Of the public names, not all of which are checked. */
  readonly names: Maybe<{
    readonly total: number;
    readonly checked: number;
    readonly problems: readonly string[];
  }>;
}

export interface CertificateFacts {
  readonly path: string;
  readonly isCa: boolean;
  readonly from: number;
  readonly until: number;
}

export interface VersionFacts {
  readonly executable: string;
  readonly agent: string;
  /** The version is empty for releases that do not report one, and null if it is not known. */
  readonly others: readonly { readonly name: string; readonly version: string | null }[];
}
