/** The JSON bodies of the routes of a secured cluster. Certificates and keys are PEM. */
import { hostTimings } from "../../../units/core/host-timings.ts";
import type { CredentialRecord, HostRole, RoleChange, RoleFields, TokenRecord } from "./records.ts";

export const checkInMs: number = hostTimings.checkIn;
export const hostDownMs: number = hostTimings.down;
export const serverCheckInMs: number = hostTimings.serverCheckIn;
/** A worker whose reports count as contact checks in this often. */
export const workerCheckInMs = 60_000;

/** GET /argosy/v1/join. The joining host trusts none of it until a CA matches its token's pin. */
export interface Hello {
  readonly cluster: string;
  readonly authorities: readonly string[];
  readonly time: number;
  /** Lets `agent join` fail early. The agent itself follows the stored network configuration. */
  readonly encrypted?: boolean;
}

export interface Issued {
  /** Followed by the cross-signed CA during a rotation. */
  readonly certificate: string;
  /** The CAs to trust, the current one first. */
  readonly authorities: readonly string[];
  /** Client URLs. */
  readonly servers: readonly string[];
}

export interface Joined extends Issued {
  readonly cluster: string;
  readonly role: HostRole;
  /** Only for a server. */
  readonly clusterKey?: string;
}

export interface CheckIn {
  readonly version: string;
  readonly knownFormat?: number | undefined;
  /** Pin of the CA that signed the host's certificate. */
  readonly issuer: string;
  /** Only from a server. */
  readonly encryptionKey?: string | undefined;
}

export type CheckedIn = Pick<Issued, "authorities" | "servers"> & {
  readonly joined: boolean;
  /** The IDs of removed servers, oldest first. */
  readonly revoked: readonly string[];
  /** How long a server may wait with its next check-in while nothing changes. */
  readonly intervalMs?: number;
  /** For a worker to send with its reports. It changes whenever this response may have. */
  readonly tag?: string;
  /** The role that the host is to change to. */
  readonly nextRole?: HostRole | undefined;
};

/** POST /argosy/v1/self/role/commit. */
export type RoleCommitted = Pick<Joined, "role" | "servers" | "clusterKey">;

/** POST /argosy/v1/self/member. IDs are hexadecimal. */
export interface Enrolled {
  readonly clusterId: string;
  readonly memberId: string;
  readonly members: readonly { id: string; name: string; peerUrls: readonly string[]; isLearner: boolean }[];
}

export interface HostView extends RoleFields {
  readonly name: string;
  readonly address: string;
  readonly machineId: string;
  readonly version: string;
  /** `unknown` while there is no leader to ask. */
  readonly state: "up" | "down" | "joining" | "unknown";
  /** Milliseconds since the current leader last heard from it. */
  readonly lastContactMs: number | null;
  /** Present while the host changes its role, or if it could not. */
  readonly roleChange?: Pick<RoleChange, "role" | "problem"> | undefined;
}

export type TokenView = Retired &
  Pick<TokenRecord, "id" | "role" | "isWitness" | "expires" | "createdBy"> & {
    readonly usedBy: string | null;
  };
export type CredentialView = Omit<CredentialRecord, "id" | "issuer" | "earlier" | "lifetimeMs"> & Retired;

interface Retired {
  /** No longer valid, whatever its expiry, because the CA that it belongs to was retired. */
  readonly caRetired?: boolean;
}

export interface AuthorityView {
  readonly pin: string;
  readonly certificate: string;
  readonly expires: number;
  /** Null unless the previous CA is still trusted. */
  readonly usersOfPrevious: readonly string[] | null;
  /** True while the previous recovery key still decrypts data in the store. */
  readonly rotatingRecoveryKey: boolean;
  /** True while a key that a demoted server has known is yet to be replaced. */
  readonly exposed?: boolean;
  /** True if the recovery key has been replaced, and no admin has been given the new one. */
  readonly hasUnsavedRecoveryKey?: boolean;
}
