/** What a secured cluster keeps in the store, as JSON under one reserved prefix (docs/internals/format-trust.md). Times are Unix milliseconds. */

import type { Grant } from "../../../host/routes/core/access.ts";
import { TrustError } from "./errors.ts";

export const trustPrefix = "/_argosy/trust/";
/** Encrypted with the cluster key by apps/replicas/secrets/shell/store.ts. */
export const secretsPrefix = "/_argosy/secrets/";
export const networkPrefix = "/coreos.com/network";
export const clientPort = 2379;
export const peerPort = 2380;
export const votersMax = 5;

export const hostsMax = 1000;
export const credentialsMax = 1000;
export const serviceRecordsMax = 1000;
export const tokensMax = 1000;
/** The number of removed servers that a worker keeps rejecting. */
export const revokedServersMax = 1000;

export type HostRole = "server" | "worker";

/** A witness is a server that only votes. */
export interface RoleFields {
  readonly role: HostRole;
  readonly isWitness?: true | undefined;
}

/** As users write it. */
export type RoleName = HostRole | "witness";

export function roleNameOf({ role, isWitness }: RoleFields): RoleName {
  return isWitness ? "witness" : role;
}

export function roleFieldsOf(name: RoleName): RoleFields {
  return name === "witness" ? { role: "server", isWitness: true } : { role: name };
}

export interface AuthorityRecord {
  readonly format: 1;
  /** Random. Unlike the raft cluster ID, it survives a restore. */
  readonly cluster: string;
  readonly certificate: string;
  /** The CA's private key, encrypted with the cluster key. */
  readonly sealedKey: string;
  /** Set from a rotation until nothing depends on the old CA. `cross` is the new CA signed by the old one. */
  readonly previous?: {
    readonly certificate: string;
    readonly cross: string;
    /** A demoted server has known its key. */
    readonly isExposed?: true | undefined;
  };
  /** Set by a rotation of the cluster key: the new key for each server, by the `encryptionKey` that it is encrypted to. */
  readonly serverKeys?: Readonly<Record<string, string>>;
  /** The previous cluster key, encrypted with the current one. Set until all secrets are encrypted with the current one. */
  readonly previousKey?: string;
  /** An admin has been given the cluster key. Until then, no backup of the store could be restored after the loss of the servers. */
  readonly isKeyHandedOut?: true | undefined;
  /** Each is set from the demotion of a server, which has known the key, until the key is replaced. */
  readonly isKeyExposed?: true | undefined;
  readonly isCaExposed?: true | undefined;
}

export interface HostRecord extends RoleFields {
  readonly name: string;
  /** Random, and part of the host's certificates, so that those of an earlier host of this name stay invalid. */
  readonly id: string;
  /** Takes the place of `id` in the host's own certificates after a change of role. Those of its replicas keep `id`. */
  readonly certificateId?: string | undefined;
  readonly address: string;
  readonly machineId: string;
  readonly version: string;
  /** The highest format that its release knows (base/format.ts). */
  readonly knownFormat?: number | undefined;
  /** Pin of the CA that signed the host's current certificate. */
  readonly issuer: string;
  /** The X25519 public key of a server. Absent until the server has reported it. */
  readonly encryptionKey?: string | undefined;
  /** Set if it joined with `--no-encrypt`. */
  readonly allowsUnencrypted?: true | undefined;
  /** Present until the host has checked in and, if it is a server, has become a member. */
  readonly joining?: { readonly token: string; readonly since: number; readonly attemptHash?: string };
  /** See role-change.ts. */
  readonly roleChange?: RoleChange;
}

export interface RoleChange {
  readonly role: HostRole;
  /** The demotion replaces neither the cluster key nor the CA. */
  readonly keepsKeys?: true;
  readonly certificateId?: string;
  /** Why the host has declined. */
  readonly problem?: string | undefined;
}

export function certificateIdOf({ id, certificateId }: Pick<HostRecord, "id" | "certificateId">): string {
  return certificateId ?? id;
}

export type CredentialRole =
  | "admin"
  | "operator"
  | "viewer"
  | "deployer"
  | "metrics"
  | "application"
  | "existing";

/** A deployer also has the fields of its grant. */
export interface CredentialRecord extends Partial<Grant> {
  /** Also the name of the store's user. */
  readonly name: string;
  readonly id: string;
  readonly role: CredentialRole;
  /** The keys of an application. */
  readonly prefix?: string;
  /** Ignored: no viewer gets the value of a variable. The API shows it for every viewer. */
  readonly hidesValues?: boolean | undefined;
  /** The type and data of a public key that may reach the API over ssh. */
  readonly sshKey?: string | undefined;
  /** These two describe the latest certificate. */
  readonly issuer: string;
  readonly expires: number;
  /** Of the latest certificate. Absent in old records. */
  readonly lifetimeMs?: number;
  /** By the pin of a trusted CA: when the last of the earlier certificates from that CA expires. */
  readonly earlier?: Readonly<Record<string, number>>;
}

/** A service that has, or has had, StoreAccess=. The record exists for as long as its keys are kept. */
export interface ServiceRecord {
  readonly name: string;
  /** Part of its certificates. Null while it has no access. */
  readonly id: string | null;
  /** The revision that created the service's state, which tells it from a later service of this name. */
  readonly created: number;
  /** The ID and the creation time of each of its volumes. */
  readonly volumes: readonly string[];
}

export interface TokenRecord extends RoleFields {
  readonly id: string;
  readonly secretHash: string;
  readonly issuer: string;
  readonly expires: number;
  readonly createdBy: string;
  /** The host that used a server token. Only the same attempt, known by a secret of its own, may present the token again. */
  readonly used?: { readonly name: string; readonly attemptHash: string };
}

/** A removed server. Workers and the peer port need a deny list, because they may not know new servers yet. */
export interface RevokedRecord {
  readonly id: string;
  readonly at: number;
}

export interface RecordKinds {
  hosts: HostRecord;
  credentials: CredentialRecord;
  services: ServiceRecord;
  tokens: TokenRecord;
  revoked: RevokedRecord;
}

/** All records at one revision. */
export type TrustState = { readonly [Kind in keyof RecordKinds]: readonly RecordKinds[Kind][] } & {
  readonly authority: AuthorityRecord;
};

export const portsOf = (role: HostRole): number[] =>
  role === "server" ? [clientPort, peerPort] : [clientPort];
export const clientUrlOf = (address: string): string => `https://${address}:${clientPort}`;
export const peerUrlOf = (address: string): string => `https://${address}:${peerPort}`;

/** For hosts and credentials. Throws TrustError. */
export function checkedName(name: unknown): string {
  if (typeof name === "string" && /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(name)) return name;
  if (typeof name !== "string")
    throw new TrustError("trust.invalid", 'the request field "name" must be a string');
  throw new TrustError(
    "trust.invalid",
    `${JSON.stringify(name.slice(0, 80))} is not a valid name; use up to 63 letters, digits, dots, dashes and underscores, starting with a letter or digit`,
  );
}
