/** Adding and removing hosts: their records, users, certificates and raft members. */

import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import { hex } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { keylessValue, parseLeaseValue } from "../../../network/core/lease.ts";
import { removalObstacle, type ServerFacts } from "../../../store/server/core/quorum.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { type KvClient, KvError, type Member } from "../../../store/state/kv.ts";
import { registryKeys } from "../../../units/core/registry.ts";
import { drainingKey } from "../../../units/core/report.ts";
import { readFormat } from "../../records/format.ts";
import type { Consistency } from "../../records/update.ts";
import { TrustError } from "../core/errors.ts";
import { userOf } from "../core/identity.ts";
import {
  acceptedToken,
  assertKnowsFormat,
  assertPrivateOrEncrypted,
  hostsToReplace,
  type JoinRequest,
} from "../core/join.ts";
import type { Enrolled, Issued, Joined } from "../core/messages.ts";
import {
  type AuthorityRecord,
  certificateIdOf,
  type HostRecord,
  networkPrefix,
  peerUrlOf,
  type TrustState,
} from "../core/records.ts";
import { isArriving, serverIdsOf } from "../core/role-change.ts";
import { roleOfHost } from "../core/roles.ts";
import { isLeaseOf, subnetsPrefix } from "../core/worker-writes.ts";
import { pinOf, randomHex, rejoiningHostId, sha256 } from "../host/ca.ts";
import { addUser, deleteUser } from "./accounts.ts";
import type { Authority } from "./authority.ts";
import type { Change, RecordStore } from "./record-store.ts";

export interface HostsModules {
  readonly server: Pick<Server, "kv" | "admin" | "store" | "survey">;
  readonly records: RecordStore;
  readonly authority: Authority;
  readonly clock: Clock;
}

export interface Removal {
  /** Lets the same attempt present its server token again. */
  readonly mayRetry?: boolean;
  /** For a host that is replaced at the same address. */
  readonly keepsSubnet?: boolean;
  /** For a server of a restored store: a member at its address belongs to the new cluster. */
  readonly keepsMember?: boolean;
}

export interface JoinPorts {
  /** True if the host that has the name is still running. */
  readonly isUp: (name: string) => Promise<boolean>;
  /** Logs the outcome of the changes. */
  readonly audited: (details: object, change: Promise<void>) => Promise<void>;
}

/** Removing a live voter needs the others to have been connected for five seconds. */
const healthyAttemptsMax = 14;
const healthyPauseMs = 500;

export class Hosts {
  readonly #modules: HostsModules;

  constructor(modules: HostsModules) {
    this.#modules = modules;
  }

  /** Changes nothing unless the token is valid. */
  async join(request: JoinRequest, { isUp, audited }: JoinPorts): Promise<Joined> {
    const { records, authority, clock } = this.#modules;
    const { name, address, machineId, version, knownFormat } = request;
    const hashes = { secret: sha256(request.secret), attempt: sha256(request.attempt) };
    const token = acceptedToken(
      await records.get("tokens", request.token, "linearizable"),
      hashes,
      clock.wallMs(),
    );
    const state = await records.state("linearizable");
    assertKnowsFormat(request, await readFormat(this.#modules.server.kv));
    const { role, isWitness } = token;
    const joining = { token: token.id, since: clock.wallMs(), attemptHash: hashes.attempt };
    const issuer = pinOf(state.authority.certificate);
    const former = state.hosts.find((each) => each.name === name && each.address === address);
    const host: HostRecord = {
      name,
      id: randomHex(8),
      role,
      isWitness,
      address,
      machineId,
      version,
      knownFormat,
      issuer,
      ...((request.allowsUnencrypted || former?.allowsUnencrypted) && { allowsUnencrypted: true }),
      joining,
    };
    const issued = this.certify(state.authority, host, request.publicKey);

    const isNameInUse = state.hosts.some((each) => each.name === name) && (await isUp(name));
    const claim = {
      ...request,
      attemptHash: hashes.attempt,
      hostId: rejoiningHostId(state.authority, request),
    };
    const replaced = hostsToReplace(state, claim, token, () => isNameInUse);
    assertPrivateOrEncrypted(await readNetworkConfig(this.#modules.server), host, state.hosts);
    const plan = (current: TrustState): Change[] => {
      const fresh = acceptedToken(
        current.tokens.find(({ id }) => id === token.id),
        hashes,
        clock.wallMs(),
      );
      if (current.authority.sealedKey !== state.authority.sealedKey)
        throw new TrustError(
          "trust.unavailable",
          "the CA or the recovery key changed during the join; try again",
        );
      if (
        hostsToReplace(current, claim, fresh, () => false).some(
          (old) => !replaced.some(({ id }) => id === old.id),
        )
      )
        throw new TrustError("trust.conflict", `another join as ${name} is in progress; try again`);
      const spent: Change = ["tokens", token.id, { ...fresh, used: { name, attemptHash: hashes.attempt } }];
      return role === "server" ? [spent] : [];
    };
    const details = { name, role, address, machineId, replaced: replaced.map((old) => old.name).join() };
    await audited(details, this.#add(host, replaced, plan));
    const secrets = role === "server" ? { clusterKey: authority.clusterKeyOf(state.authority) } : {};
    return { ...issued, ...secrets, cluster: state.authority.cluster, role };
  }

  /** Replaces the records in one change, so that no other join can take the name or the machine ID in between. `plan` may throw. */
  async #add(
    host: HostRecord,
    replaced: readonly HostRecord[],
    plan: (state: TrustState) => Change[],
  ): Promise<void> {
    const { server, records } = this.#modules;
    const { name, role, address } = host;
    for (const old of replaced) await this.#detach(old, { keepsSubnet: old.address === address });
    await records.change((state) => {
      const removals = state.hosts
        .filter(({ id }) => replaced.some((old) => old.id === id))
        .flatMap((old) => this.#removalOf(old))
        .filter(([kind, key]) => kind !== "hosts" || key !== name);
      return [...plan(state), ...removals, ["hosts", name, host]];
    });
    for (const old of replaced) await releaseSubnet(server.kv, old, old.address === address);
    await addUser(server.admin, userOf({ kind: role, name }), roleOfHost(role));
  }

  certify(ca: AuthorityRecord, host: HostRecord, publicKey: string): Issued {
    const identity = { kind: host.role, name: host.name, id: certificateIdOf(host) };
    return this.#modules.authority.issue(ca, { identity, publicKey, address: host.address });
  }

  async renew(name: string, publicKey: string, consistency: Consistency): Promise<Issued> {
    const host = await this.find(name, consistency);
    return this.certify(await this.#modules.records.authority(consistency), host, publicKey);
  }

  async find(name: string, consistency: Consistency): Promise<HostRecord> {
    const host = await this.#modules.records.get("hosts", name, consistency);
    if (host) return host;
    throw new TrustError("trust.not-found", `the cluster has no host named ${name}; see agent status`);
  }

  memberOf({ role, address }: HostRecord): Member | undefined {
    const members = role === "server" ? this.#modules.server.store.members.list() : [];
    return members.find(({ peerURLs }) => peerURLs.includes(peerUrlOf(address)));
  }

  /** The input of store/server/core/quorum.ts, as of now. */
  async servers(): Promise<ServerFacts[]> {
    const { server, records } = this.#modules;
    const witnesses = (await records.list("hosts", "local"))
      .flatMap((host) => (host.isWitness && this.memberOf(host)) || [])
      .map(({ ID }) => hex(ID));
    return (await server.survey.servers()).map((each) =>
      each.role === "voter" && witnesses.includes(each.id) ? { ...each, role: "witness" } : each,
    );
  }

  /** Adds a joining server as a learner. Its own agent asks for this, so a join that never starts one adds no member. */
  async enroll(name: string): Promise<Enrolled> {
    const { admin, store, kv } = this.#modules.server;
    const host = await this.find(name, "linearizable");
    if (!(host.joining || isArriving(host)) || this.memberOf(host)?.name) {
      const problem = `server ${name} is already a member, but its data directory has lost the member's data`;
      throw new TrustError("trust.conflict", `${problem}; run agent reset and join again`);
    }
    if (!this.memberOf(host))
      await admin.call("MemberAdd", { peerURLs: [peerUrlOf(host.address)], isLearner: true });
    await kv.barrier();
    const member = this.memberOf(host);
    if (!member) throw new TrustError("trust.unavailable", `the member of ${name} was removed again`);
    return {
      clusterId: hex(kv.header(undefined).cluster_id),
      memberId: hex(member.ID),
      members: store.members
        .list()
        .map(({ ID, name, peerURLs, isLearner }) => ({ id: hex(ID), name, peerUrls: peerURLs, isLearner })),
    };
  }

  /** Deleting the record revokes the host's certificates; every server then closes its connections (connections.ts). */
  async remove(host: HostRecord, removal: Removal = {}): Promise<void> {
    const { server, records } = this.#modules;
    await this.#detach(host, removal);
    await records.change((state) => {
      const current = state.hosts.find(({ id }) => id === host.id);
      if (!current) return [];
      return [...this.#removalOf(current), ...(removal.mayRetry ? [] : spendToken(state, host))];
    });
    // A write that was admitted before the user was deleted may have added a lease or a key. None can follow the record's deletion.
    await releaseSubnet(server.kv, host, removal.keepsSubnet ?? false);
    // The drain that retired the host must not apply if the machine joins again.
    await server.kv.deleteRange({ key: utf8.encode(registryKeys.metadata(host.machineId, drainingKey)) });
  }

  async #detach(host: HostRecord, { keepsSubnet = false, keepsMember = false }: Removal): Promise<void> {
    const { server } = this.#modules;
    if (!keepsMember) await this.removeMember(host);
    await deleteUser(server.admin, userOf({ kind: host.role, name: host.name }));
    await releaseSubnet(server.kv, host, keepsSubnet);
  }

  /** For a restored store: the admin who asked for the change did so in another cluster. */
  dropRoleChanges(): Promise<void> {
    return this.#modules.records.change(({ hosts }) =>
      hosts.flatMap((host): Change[] => {
        const { roleChange, ...settled } = host;
        return roleChange ? [["hosts", host.name, settled], ...this.#revocationsOf(host)] : [];
      }),
    );
  }

  #removalOf(host: HostRecord): Change[] {
    return [["hosts", host.name, null], ...this.#revocationsOf(host)];
  }

  #revocationsOf(host: HostRecord): Change[] {
    const at = this.#modules.clock.wallMs();
    return serverIdsOf(host).map((id) => ["revoked", id, { id, at }]);
  }

  async removeMember(host: HostRecord): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const member = this.memberOf(host);
      const problem = member && (await this.#tryRemoving(member));
      if (!problem) return;
      if (attempt === healthyAttemptsMax)
        throw new TrustError(
          "trust.conflict",
          `removing server ${host.name} would leave the cluster without a quorum${problem}`,
        );
      await sleep(this.#modules.clock, healthyPauseMs);
    }
  }

  /** Null if the member is gone. Otherwise, the cause and the remedy, as the end of a sentence. */
  async #tryRemoving({ ID }: Member): Promise<string | null> {
    const servers = await this.servers();
    // The others lose no vote with a server that is down, however few they are.
    const isDown = servers.some(({ id, state }) => id === hex(ID) && state === "down");
    const obstacle = isDown ? null : removalObstacle(servers, hex(ID));
    if (obstacle) return `, because ${obstacle.reason}; first ${obstacle.advice}`;
    try {
      await this.#modules.server.admin.call("MemberRemove", { ID });
      return null;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (error.code === "kv.member-not-found") return null;
      if (error.code === "kv.unhealthy-cluster") return "; first start or remove the servers that are down";
      throw error;
    }
  }
}

/** Deletes the host's subnet lease. With `keepsSubnet`, it deletes only the lease's WireGuard key, which the other hosts then drop. */
export async function releaseSubnet(kv: KvClient, host: HostRecord, keepsSubnet: boolean): Promise<void> {
  const prefix = utf8.encode(subnetsPrefix);
  const { kvs } = await kv.range({ key: prefix, range_end: prefixEnd(prefix) });
  for (const { key, value, lease, mod_revision } of kvs) {
    const text = utf8.decode(value);
    if (!isLeaseOf(host.address, text)) continue;
    const keyless = keylessValue(parseLeaseValue(text)!);
    const rewrite = keyless === null ? [] : [{ request_put: { key, value: utf8.encode(keyless), lease } }];
    const success = keepsSubnet ? rewrite : [{ request_delete_range: { key } }];
    const compare = [{ key, target: 2 /* MOD */, result: 0 /* EQUAL */, mod_revision }];
    if (success.length > 0 && !(await kv.txn({ compare, success })).succeeded)
      return releaseSubnet(kv, host, keepsSubnet);
  }
}

/** After this, not even the attempt that used a server token can present it again. */
export function spendToken({ tokens }: TrustState, { joining }: HostRecord): Change[] {
  const token = tokens.find(({ id }) => id === joining?.token);
  return token?.used ? [["tokens", token.id, { ...token, used: { ...token.used, attemptHash: "" } }]] : [];
}

async function readNetworkConfig({ kv }: HostsModules["server"]): Promise<string | null> {
  const { kvs } = await kv.range({ key: utf8.encode(`${networkPrefix}/config`) });
  return kvs[0] ? utf8.decode(kvs[0].value) : null;
}
