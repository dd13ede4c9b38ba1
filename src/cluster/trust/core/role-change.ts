/**
 * Makes a worker a server, or a server a worker (DESIGN.md). The host's record says how far the change is:
 *
 * 1. Requested: `roleChange` names the role.
 * 2. Certified: it has a certificate ID, and the host may use both identities.
 * 3. Committed: the record has that role and ID, and the old certificate is invalid.
 * 4. Done: the host has checked in, and `roleChange` is gone.
 */
import { formats } from "../../../base/format.ts";
import { type QuorumObstacle, quorumText } from "../../../store/server/core/quorum.ts";
import { TrustError } from "./errors.ts";
import type { HostView } from "./messages.ts";
import { certificateIdOf, type HostRecord, type HostRole, type TrustState } from "./records.ts";

export interface RoleRequest {
  readonly name: string;
  readonly role: HostRole;
  readonly keepsKeys: boolean;
}

export interface RoleFacts {
  readonly format: number;
  readonly hosts: readonly Pick<HostView, "name" | "role" | "state">[];
  /** Why the other servers could not go on without the host's member. */
  readonly quorumObstacle: QuorumObstacle | null;
}

/** The change that the host has yet to make. */
export function pendingChange(host: HostRecord): HostRecord["roleChange"] {
  const change = host.roleChange;
  return change && change.role !== host.role && change.problem === undefined ? change : undefined;
}

/** During a change, a host may present either. */
export function certificateIdsOf(host: HostRecord): string[] {
  return [certificateIdOf(host), ...(host.roleChange?.certificateId ? [host.roleChange.certificateId] : [])];
}

/** The IDs in the server certificates that the host may hold. */
export function serverIdsOf(host: HostRecord): string[] {
  if (host.role === "server") return [certificateIdOf(host)];
  return host.roleChange?.role === "server" && host.roleChange.certificateId
    ? [host.roleChange.certificateId]
    : [];
}

export function hostIn({ hosts }: TrustState, name: string): HostRecord {
  const host = hosts.find((each) => each.name === name);
  if (host) return host;
  throw new TrustError("trust.not-found", `the cluster has no host named ${name}; see agent status`);
}

/** The host's record after the request. A request for its present role cancels a change that has not begun. Throws TrustError. */
export function withRequest(state: TrustState, request: RoleRequest, facts: RoleFacts): HostRecord {
  const host = hostIn(state, request.name);
  const { roleChange: change, ...unchanged } = host;
  const { role, keepsKeys } = request;
  if (host.isWitness)
    throw conflict(`${host.name} is a witness; remove it, and add it again with --role ${role}`);
  if (change?.certificateId && change.role === role) return host;
  if (change?.certificateId)
    throw conflict(`${host.name} is becoming a ${change.role}; wait until agent status shows that role`);
  if (host.role === role) return unchanged;
  const obstacle = obstacleTo(host, state, facts) ?? keyObstacle(request, state);
  if (obstacle) throw conflict(`cannot make ${host.name} a ${role}: ${obstacle}`);
  return { ...host, roleChange: { role, ...(keepsKeys && { keepsKeys }) } };
}

function obstacleTo(host: HostRecord, { hosts }: TrustState, facts: RoleFacts): string | undefined {
  if (facts.format < formats.outages) return "not all hosts run this release; finish agent upgrade";
  const others = hosts.filter(({ name }) => name !== host.name);
  if (!others.some(({ role, isWitness }) => role === "server" && !isWitness))
    return "it is the only server; first make another host a server";
  const changing = others.find(({ roleChange }) => roleChange && roleChange.problem === undefined);
  if (changing) return `${changing.name} is changing its role; wait for that, or remove it`;
  // Every change of the voters changes the majority, and restarts an agent.
  const absent = facts.hosts.find(
    ({ name, role, state }) => (role === "server" || name === host.name) && state !== "up",
  );
  if (absent) return `${absent.name} is not up; start or remove it`;
  return facts.quorumObstacle ? quorumText(host.name, facts.quorumObstacle) : undefined;
}

function keyObstacle({ role, keepsKeys }: RoleRequest, { authority }: TrustState): string | undefined {
  if (role === "server" || keepsKeys || authority.isKeyHandedOut) return undefined;
  return "that replaces the recovery key, which the store's snapshots need and which has not been saved; first run agent recovery-key, and store its output";
}

/** Gives the change its certificate ID, once. From then on it cannot be cancelled. Throws TrustError. */
export function withCertificateId(host: HostRecord, newId: string): HostRecord {
  const change = pendingChange(host);
  if (!change) throw notRequested(host);
  return { ...host, roleChange: { certificateId: newId, ...change } };
}

/** The host has found that it cannot have the role. Throws TrustError. */
export function withProblem(host: HostRecord, problem: string): HostRecord {
  const change = pendingChange(host);
  if (!change || change.certificateId) throw notRequested(host);
  return { ...host, roleChange: { ...change, problem } };
}

/** The role that the holder of this certificate is changing to. Throws TrustError for the host's other certificate. */
export function roleOfCertificate(host: HostRecord, certificateId: string | undefined): HostRole {
  if (certificateId === undefined || host.roleChange?.certificateId !== certificateId)
    throw notRequested(host);
  return host.roleChange.role;
}

export function committed(host: HostRecord): HostRecord {
  const { role, certificateId } = host.roleChange!;
  const { encryptionKey: _encryptionKey, ...rest } = host;
  return { ...rest, role, certificateId };
}

/** True from the commit until the host's first check-in in its new role. */
export function isArriving(host: HostRecord): boolean {
  return host.roleChange?.role === host.role;
}

function notRequested({ name }: HostRecord): TrustError {
  return conflict(`no such change of role is requested for ${name}`);
}

function conflict(message: string): TrustError {
  return new TrustError("trust.conflict", message);
}
