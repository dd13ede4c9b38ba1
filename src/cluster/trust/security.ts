/** What the agent of a secured cluster adds to its client port. secured-server.ts and secured-worker.ts provide it. */

import type { FastifyInstance, FastifyRequest } from "fastify";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import type { AccessOf, Role } from "../../host/routes/core/access.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { TlsPolicy } from "../../host/tls/tls-port.ts";
import type { MonitorModules } from "../../store/api/ops/plugin.ts";
import type { Gate } from "../../store/api/v3/gate.ts";
import type { ServerFacts } from "../../store/server/core/quorum.ts";
import type { Server } from "../../store/server/server-types.ts";
import type { AdminClient } from "../../store/state/admin.ts";
import type { KvClient } from "../../store/state/kv.ts";
import type { HostStates } from "../../units/core/host-record.ts";
import type { CheckIns, LeaderLocator } from "../../units/shell/ports.ts";
import type { AuditLog } from "./api/audit.ts";
import type { HostView } from "./core/messages.ts";
import type { CredentialRecord, HostRole } from "./core/records.ts";
import type { HostFiles, HostSettings } from "./host/host-files.ts";
import type { ClusterKey } from "./shell/cluster-key.ts";
import type { HostLink } from "./shell/host-link.ts";
import type { ServiceAccounts } from "./shell/service-accounts.ts";

/** The user of connections to the local socket. */
export const localUser = "root";

/** Sends `body` by POST, or GETs without one. On the leader itself it runs `locally` instead. */
export type CallLeader = <Response>(
  path: string,
  body?: object,
  locally?: () => Promise<Response>,
) => Promise<Response>;

/** How this server connects to the client port of a host. */
export interface HostAddress {
  readonly name: string;
  readonly machineId: string;
  readonly url: string;
  readonly tls: Dialing;
  readonly isWitness?: boolean | undefined;
}

/** Returns why the removal of a host would lose data, or null. A forced removal skips it. */
export type RemovalCheck = (host: string, leavesData: boolean) => Promise<string | null>;

/** Returns why the host should not get this other role, or null. */
export type RoleCheck = (change: {
  readonly host: Pick<HostAddress, "name" | "machineId">;
  readonly role: HostRole;
  readonly isForced: boolean;
}) => Promise<string | null>;

export interface Security {
  /** Null on a worker. */
  readonly clusterKey: Pick<ClusterKey, "keys" | "onRotation" | "isHandedOut"> | null;
  readonly isWitness?: boolean | undefined;
  readonly callLeader: CallLeader;
  readonly checkIns: CheckIns;
  readonly link: Pick<HostLink, "servers" | "onRenewal">;
  /** Only on a server. */
  readonly serviceAccounts?: ServiceAccounts;
  /** Only on a server. Call it whenever the stored states have changed. */
  readonly useHostStates?: (states: HostStates) => void;
  /** The machine ID that the calling host joined with. Null for other clients, and on a worker. */
  readonly machineOf: (request: FastifyRequest) => Promise<string | null>;
  /** Null on a worker. */
  readonly roleOf: (request: FastifyRequest) => Role | null;
  /** All hosts, at the addresses that they joined with. Empty on a worker. */
  hostAddresses(): Promise<HostAddress[]>;
  /** Also on a worker, and without a majority. Null if the machine is not in the cluster, as far as this host knows. */
  readonly findHost: (machineId: string) => Promise<HostAddress | null>;
  /** Only on a server. The highest format that each host knew at its last check-in. */
  knownFormats?(): Promise<number[]>;
  /** Only on a server. Whether it is connected to each witness, by name. Witnesses run no units, and so send no reports. */
  witnesses?(): ReadonlyMap<string, boolean>;
  /** Only on a server. See `serversOf`. */
  servers?(): Promise<ServerFacts[]>;
  /** Only on a server. */
  credentials?(): Promise<readonly CredentialRecord[]>;
  /** Only on a server. */
  onRemoval?(check: RemovalCheck): void;
  /** Only on a server. */
  onRoleChange?(check: RoleCheck): void;
  /** Only on a server. */
  onAudit?(log: AuditLog): void;
  readonly tls: TlsPolicy;
  /** What the v3 API serves. */
  readonly rpcs: { readonly kv: KvClient; readonly admin: AdminClient; readonly gate: Gate };
  /** Adds the access rules and this subsystem's routes. Call it before any other route is added. */
  install(app: FastifyInstance, accessOf: AccessOf): Promise<void>;
  /** Logs the changes made through another socket that only root can open. */
  auditLocal(app: FastifyInstance, accessOf: AccessOf): void;
  /** Starts the check-ins. Call it when the client port is listening. */
  start(): void;
  /** What does not work on this host. */
  hostProblems(): readonly { readonly cause: string; readonly text: string | null }[];
  /** For `agent status`: all hosts on a server, and only this one on a worker. */
  status(): Promise<{
    readonly hosts: readonly HostView[];
    /** Of the whole cluster. */
    readonly problems: readonly SecurityProblem[];
    /** The addresses of the hosts that joined with `--no-encrypt`. */
    readonly unencrypted?: readonly string[];
  }>;
}

export interface SecurityProblem {
  /** Stays the same while the problem lasts. */
  readonly id: string;
  readonly problem: string;
  /** Names `command`. */
  readonly advice: string;
  /** Ends the problem. */
  readonly command: string;
}

/** The input of store/server/core/quorum.ts, as of now. Empty on a worker, and with an external etcd. */
export async function serversOf(agent: {
  readonly server: Server | null;
  readonly security: Pick<Security, "servers"> | null;
}): Promise<ServerFacts[]> {
  return agent.security?.servers?.() ?? agent.server?.survey.servers() ?? [];
}

export interface SecurityModules {
  readonly files: HostFiles;
  readonly settings: HostSettings;
  readonly leader: LeaderLocator;
  /** Connects to the client ports of servers as this host. */
  readonly tls: Dialing;
  readonly health: MonitorModules;
  readonly roleRequested?: (role: HostRole | null) => void;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}
