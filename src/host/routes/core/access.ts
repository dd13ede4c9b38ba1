/** The terms in which a route declaration states its callers. */

/** On a cluster created by `agent init`. A server is an admin, and a user without one of the other roles is an application. */
export type Role =
  | "admin"
  | "operator"
  | "viewer"
  | "worker"
  | "application"
  | "service"
  | "deployer"
  | "metrics";
export type Roles = readonly Role[];

export const nobody: Roles = [];
export const admins: Roles = ["admin"];
export const operators: Roles = [...admins, "operator"];
export const viewers: Roles = [...operators, "viewer"];
export const users: Roles = [...viewers, "application"];
export const gatewayUsers: Roles = [...users, "service"];
export const hosts: Roles = [...admins, "worker"];
/** The handler of a route with one of these two must apply the caller's grant (`grantOf`). */
export const deployers: Roles = [...operators, "deployer"];
export const projectViewers: Roles = [...viewers, "deployer"];
/** Without services (StoreAccess=), deployers and metrics readers, which get only what names their role. */
export const everyone: Roles = [...users, "worker"];

/** What all projects of a grant may have together. */
export interface Budget {
  readonly memoryBytes?: number | undefined;
  readonly cpuMillis?: number | undefined;
  readonly diskBytes?: number | undefined;
  readonly replicas?: number | undefined;
}

/** The limits of a deployer. */
export interface Grant {
  /** Names, or prefixes that end in `*`. */
  readonly projects: readonly string[];
  readonly deleteData?: boolean | undefined;
  /** The host names that its routes may have. Default: any that is free. */
  readonly domains?: readonly string[] | undefined;
  readonly budget?: Budget | undefined;
  readonly lowPriority?: boolean | undefined;
  readonly blocksLinkLocal?: boolean | undefined;
}

/** Without the other fields of a record. */
export function grantIn(record: Partial<Grant>): Grant {
  const { projects = [], deleteData, domains, budget, lowPriority, blocksLinkLocal } = record;
  return { projects, deleteData, domains, budget, lowPriority, blocksLinkLocal };
}

/** On other clusters, while authentication is enabled. Handlers access the store as the agent, so this is the only check. */
export type Permission =
  /** The route is public, or authorizes its callers itself. */
  | "none"
  | "root"
  /** Root, as far as this agent knows. For diagnostics, which must work while the store is unavailable. */
  | "probe"
  /** An agent of the cluster, or root. */
  | "agent"
  /** READ on all keys that the response reveals. */
  | { readonly read: readonly ("units" | "network" | "network-config")[]; readonly orAgent?: true };

/** A change as `agent events` shows it. The message is followed by "by" and the caller's name, and never has a secret or a file's content. */
export interface ChangeNote {
  readonly message: string;
  /** Full names. A deployer sees only the notes of its projects. */
  readonly service?: string;
  readonly project?: string;
  readonly adminsOnly?: true;
}

/** A plain message is about the cluster. */
export type ChangeNotes = string | ChangeNote | readonly ChangeNote[];

export interface Access {
  /** The roles that may call it on a server of a cluster created by `agent init`. */
  readonly roles: Roles;
  /** The caller that may use it on a worker of such a cluster: root on that host, a server, or any host. Default: none. */
  readonly onWorker?: "local" | "server" | "host";
  /** A path parameter that, in a worker's request, must be the machine ID that the worker joined with. */
  readonly ownMachine?: string;
  /** Default: root. */
  readonly permission?: Permission;
  /** Whether the audit log records a request. Default: every request whose method is not a read. */
  readonly audit?: (request: { readonly isFromHost: boolean; readonly body: unknown }) => boolean;
}

export interface Described {
  /** Describes an audited request that has succeeded. Null keeps it out of the timeline. */
  readonly event?: ((request: never, response: never) => ChangeNotes) | null;
  /** A response with status 409 does not mean that nothing was changed. */
  readonly changesOnConflict?: true;
  /** A request whose body has `dryRun` changes nothing. */
  readonly hasDryRun?: true;
}

/** By the URL pattern that the router matched, never by the text of the request. Undefined for an undeclared route. */
export type AccessOf = (method: string, url: string) => (Access & Described) | undefined;

export const readsUnits: Permission = { read: ["units"] };

/** For the frequent calls between agents. */
export const unlessFromHost: NonNullable<Access["audit"]> = ({ isFromHost }) => !isFromHost;

export function isReading(method: string): boolean {
  return method === "GET" || method === "HEAD" || method === "OPTIONS";
}
