/** Decides whether a host may join, and which records that changes. */
import { lowestFormat } from "../../../base/format.ts";
import { formatKnownTo } from "../../../base/previous-release/hosts.ts";
import { plainJoinProblem } from "../../../network/core/exposure.ts";
import { parseIpv4 } from "../../../network/core/ipv4.ts";
import { TrustError } from "./errors.ts";
import {
  certificateIdOf,
  checkedName,
  type HostRecord,
  hostsMax,
  type TokenRecord,
  type TrustState,
} from "./records.ts";

/** The body of POST /argosy/v1/join. The role comes from the token's record, never from here. */
export interface JoinRequest {
  readonly token: string;
  readonly secret: string;
  /** A secret that the joining host keeps until it has joined, so that it alone can repeat the request. */
  readonly attempt: string;
  readonly name: string;
  readonly address: string;
  readonly machineId: string;
  readonly version: string;
  readonly knownFormat?: number | undefined;
  readonly publicKey: string;
  /** Sent by a worker that joins again: its last certificate, which may have expired, and a signature by that certificate's key. */
  readonly certificate?: string;
  readonly signature?: string;
  /** For `--no-encrypt`. */
  readonly allowsUnencrypted?: boolean;
}

/** What shows that a joining host is one that the cluster already has. Its name, address and machine ID do not: any client can claim them. */
export interface JoinEvidence {
  readonly attemptHash: string;
  /** The ID in the certificate whose key signed the request. */
  readonly hostId: string | null;
}

export const clockSkewMaxMs = 60_000;

const patterns = {
  token: /^[0-9a-f]{12}$/,
  secret: /^[0-9a-f]{32}$/,
  attempt: /^[0-9a-f]{32}$/,
  address: /^[\d.]{7,15}$/,
  machineId: /^[0-9a-f]{32}$/,
  issuer: /^[0-9a-f]{64}$/,
  version: /^[\w.+-]{1,64}$/,
  publicKey: /^[\s\S]{1,1000}$/,
  encryptionKey: /^[\w-]{43}$/,
  certificate: /^[\s\S]{1,2000}$/,
  problem: /^[ -~]{1,300}$/,
  signature: /^[\w+/=]{1,200}$/,
};

/** A text field of a request body. Throws TrustError. */
export function fieldOf(body: unknown, field: keyof typeof patterns): string {
  const value = (body as Record<string, unknown> | null | undefined)?.[field];
  if (typeof value === "string" && patterns[field].test(value)) return value;
  throw new TrustError("trust.invalid", `the request field "${field}" is missing or malformed`);
}

/** The release of the host that has sent the request. Throws TrustError. */
export function releaseOf(body: unknown): Pick<JoinRequest, "version" | "knownFormat"> {
  const version = fieldOf(body, "version");
  const { knownFormat } = body as JoinRequest;
  if (knownFormat === undefined || (Number.isSafeInteger(knownFormat) && knownFormat >= 0))
    return { version, knownFormat };
  throw new TrustError("trust.invalid", 'the request field "knownFormat" is malformed');
}

/** Throws TrustError if the joining host could not read the cluster's records. */
export function assertKnowsFormat(request: JoinRequest, format: number): void {
  if (formatKnownTo(request) >= Math.max(format, lowestFormat)) return;
  throw new TrustError(
    "trust.conflict",
    `${request.name} runs ${request.version}, which is too old for this cluster; install the release that agent status shows for the servers`,
  );
}

/** Throws TrustError if the host would add a public path to an unencrypted overlay. A host that joins again at its address adds none. */
export function assertPrivateOrEncrypted(
  networkConfig: string | null,
  joining: HostRecord,
  hosts: readonly HostRecord[],
): void {
  const members = hosts.filter((host) => !host.isWitness);
  const isMember = members.some((host) => host.address === joining.address && !host.joining);
  if (networkConfig === null || joining.isWitness || isMember) return;
  const problem = plainJoinProblem(networkConfig, joining, members);
  if (problem !== null) throw new TrustError("trust.conflict", problem);
}

/** Throws TrustError. */
export function readJoinRequest(body: unknown): JoinRequest {
  const request = {
    token: fieldOf(body, "token"),
    secret: fieldOf(body, "secret"),
    attempt: fieldOf(body, "attempt"),
    address: fieldOf(body, "address"),
    machineId: fieldOf(body, "machineId"),
    ...releaseOf(body),
    publicKey: fieldOf(body, "publicKey"),
    name: checkedName((body as { name?: unknown }).name),
    ...((body as JoinRequest).allowsUnencrypted === true && { allowsUnencrypted: true }),
    ...((body as JoinRequest).certificate !== undefined && {
      certificate: fieldOf(body, "certificate"),
      signature: fieldOf(body, "signature"),
    }),
  };
  // Excludes 0.0.0.0/8, multicast and the reserved range (RFC 6890).
  const firstOctet = (parseIpv4(request.address) ?? 0) >>> 24;
  if (firstOctet > 0 && firstOctet < 224) return request;
  throw new TrustError(
    "trust.invalid",
    `${request.address} is not a unicast IPv4 address; choose one with --advertise`,
  );
}

/** Throws TrustError if DNS could not tell `name` from the name of another host. Such pairs from older releases stay valid. */
export function assertNameDistinct(hosts: readonly HostRecord[], name: string): void {
  if (hosts.some((host) => host.name === name)) return;
  const canonical = (text: string): string => text.toLowerCase().replace(/\.+$/, "");
  const similar = hosts.find((host) => canonical(host.name) === canonical(name));
  if (similar)
    throw new TrustError(
      "trust.conflict",
      `${name} and the existing host ${similar.name} have the same name in DNS; choose another name with --name`,
    );
}

const createAnother = "create a new one on a server with agent token create";

/** The token's record, if the hashes of the request's secrets entitle it to join. Throws TrustError. */
export function acceptedToken(
  token: TokenRecord | undefined,
  hashes: { readonly secret: string; readonly attempt: string },
  now: number,
): TokenRecord {
  // Comparing hashes in variable time reveals nothing about the secret.
  if (token?.secretHash !== hashes.secret)
    throw new TrustError("trust.rejected", `the token has been revoked or is unknown; ${createAnother}`);
  if (token.used && token.used.attemptHash !== hashes.attempt) {
    const problem = `the token was already used by ${token.used.name}, and a server token works only once`;
    throw new TrustError("trust.rejected", `${problem}; ${createAnother}`);
  }
  if (now >= token.expires) {
    const at = new Date(token.expires).toISOString();
    throw new TrustError("trust.rejected", `the token expired at ${at}; ${createAnother}`);
  }
  return token;
}

/**
 * The hosts whose place the new one takes: an earlier host of its name, and the host of an earlier try of this join. A worker token alone
 * replaces no host, because the joining host would receive the secrets that are pinned to that host's machine ID.
 * Throws TrustError if the name, address or machine ID belongs to a host that must stay.
 */
export function hostsToReplace(
  { hosts }: Pick<TrustState, "hosts">,
  request: Pick<JoinRequest, "name" | "address" | "machineId"> & JoinEvidence,
  token: TokenRecord,
  isUp: (host: HostRecord) => boolean,
): HostRecord[] {
  const conflict = (message: string): TrustError => new TrustError("trust.conflict", message);
  const isOwnTry = (host: HostRecord): boolean =>
    host.joining?.attemptHash === request.attemptHash ||
    (token.role === "server" && host.joining?.token === token.id);
  const replaced = hosts.filter((host) => host.name === request.name || isOwnTry(host));
  for (const host of replaced.filter((each) => !isOwnTry(each))) {
    const advice = `choose another name with --name, or run agent machine remove ${host.name} on a server`;
    if (host.role === "server" && token.role === "worker")
      throw conflict(`${host.name} is a server, and a worker token cannot replace it; ${advice}`);
    if (isUp(host)) throw conflict(`a host named ${host.name} is running at ${host.address}; ${advice}`);
    if (token.role === "worker" && certificateIdOf(host) !== request.hostId)
      throw conflict(`a host named ${host.name} exists, and a worker token cannot replace it; ${advice}`);
  }
  const others = hosts.filter((host) => !replaced.includes(host));
  if (!replaced.some(({ name }) => name === request.name)) assertNameDistinct(others, request.name);
  for (const { name, address, machineId } of others) {
    const remove = `if this host replaces it, run agent machine remove ${name} on a server`;
    if (address === request.address)
      throw conflict(`the address ${address} belongs to host ${name}; ${remove}`);
    if (machineId === request.machineId) {
      const renew = "if it is a clone, remove /etc/machine-id and run systemd-machine-id-setup";
      throw conflict(`this host has the same machine ID as ${name}; ${renew}; ${remove}`);
    }
  }
  if (others.length >= hostsMax)
    throw conflict(`the cluster already has ${hostsMax} hosts, which is the limit`);
  return replaced;
}
