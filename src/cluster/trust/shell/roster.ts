/**
 * Receives the hosts' regular check-ins on the leader, and passes them to the host state. The leader also finishes joins,
 * tells hosts that are out of contact where the servers are, and does the housekeeping.
 */

import { messageOf } from "../../../base/errors.ts";
import { MemberId } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { sleep } from "../../../base/sleep.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { KvError } from "../../../store/state/kv.ts";
import { HostContacts, type JoinedHost } from "../../../units/core/host-contacts.ts";
import { TrustError } from "../core/errors.ts";
import { type Chore, choresOf } from "../core/housekeeping.ts";
import { type CheckedIn, type CheckIn, type HostView, serverCheckInMs } from "../core/messages.ts";
import { RateLimit } from "../core/rate-limit.ts";
import { type HostRecord, hostsMax, revokedServersMax, votersMax } from "../core/records.ts";
import { isArriving, pendingChange } from "../core/role-change.ts";
import { trustedCertificates, trustedPins } from "../host/ca.ts";
import type { Authority } from "./authority.ts";
import type { ClusterKey } from "./cluster-key.ts";
import { type Hosts, spendToken } from "./hosts.ts";
import type { RecordStore } from "./record-store.ts";

export interface RosterModules {
  readonly server: Pick<Server, "admin" | "identity" | "raft" | "store" | "shell" | "transport">;
  readonly records: RecordStore;
  readonly authority: Authority;
  readonly clusterKey: Pick<ClusterKey, "rotate">;
  readonly hosts: Hosts;
  /** Sends a worker the servers' addresses. Never rejects. */
  readonly announce: (worker: HostRecord, servers: readonly string[]) => Promise<void>;
  /** Logs a change that the leader makes by itself. */
  readonly audit: (action: string, details?: object) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Per round of `tend`; the others follow in later rounds. Each costs a TLS handshake, and overload makes many hosts look lost. */
const announcementsMax = 10;

export class Roster {
  readonly contacts: HostContacts;
  readonly #modules: RosterModules;
  /** Host IDs by machine ID, of the workers that have a tag. */
  readonly #workers = new Map<string, string>();
  /** The same of all hosts that have checked in here. */
  readonly #checkedIn = new Map<string, string>();
  #recordChanges = 0;
  readonly #unreachableSince = new Map<string, number>();
  /** Each update is a write, which a host could otherwise cause at will. */
  readonly #updates = new RateLimit({ windowMs: 60_000, perKey: 10, keysMax: hostsMax });
  readonly #promotions = new SerialQueue();
  #nextAnnouncement = 0;

  constructor(modules: RosterModules) {
    this.#modules = modules;
    this.contacts = new HostContacts(modules.clock.now());
    modules.server.shell.onLeaderChange(() => {
      this.contacts.leaderChanged(modules.clock.now());
      this.#unreachableSince.clear();
    });
  }

  get isLeader(): boolean {
    return this.#modules.server.shell.role === "leader";
  }

  /** `certificateId` is undefined for this server's own check-in. */
  async checkIn(name: string, request: CheckIn, certificateId?: string): Promise<CheckedIn> {
    const { version, knownFormat, issuer, encryptionKey } = request;
    const { records, hosts, authority, clock } = this.#modules;
    if (!this.isLeader) throw new TrustError("trust.unavailable", "this server is not the leader");
    // Taken before the reads, so that a change in between outdates it.
    const tag = this.#tag;
    const host = await hosts.find(name, "linearizable");
    // The old agent of a host may still have a connection after a late commit, and must not end the change.
    if (isArriving(host) && certificateId !== undefined && certificateId !== host.certificateId)
      throw new TrustError("trust.rejected", `${name} has changed its role`);
    if (host.role === "worker") this.#workers.set(host.machineId, host.id);
    this.#checkedIn.set(host.machineId, host.id);
    this.contacts.checkIn(host.id, clock.now());
    const isNew = host.joining !== undefined || isArriving(host);
    const joined = !isNew || host.role === "worker" || (await this.#promote(host));
    const reported = {
      version,
      knownFormat,
      issuer,
      encryptionKey: host.role === "server" ? encryptionKey : undefined,
    };
    const hasChanged =
      host.version !== version ||
      host.knownFormat !== knownFormat ||
      host.issuer !== issuer ||
      host.encryptionKey !== reported.encryptionKey;
    if ((isNew && joined) || (hasChanged && this.#updates.admit(host.id, clock.now()))) {
      // A full store must not keep the host from learning about the servers and the CA.
      await this.#update(host, reported, joined).catch(this.#failed("update the record of a host"));
    }
    const revoked = await records.list("revoked", "local");
    return {
      authorities: trustedCertificates(await records.authority("local")),
      servers: authority.serverUrls,
      joined,
      nextRole: pendingChange(host)?.role,
      revoked: revoked
        .toSorted((a, b) => a.at - b.at)
        .slice(-revokedServersMax)
        .map(({ id }) => id),
      ...(host.role === "server" ? { intervalMs: serverCheckInMs } : { tag }),
    };
  }

  /** See CheckIns. */
  renew(machineId: string, tag: string): boolean {
    const id = this.#workers.get(machineId);
    if (id === undefined || !this.isLeader || tag !== this.#tag) return false;
    this.contacts.checkIn(id, this.#modules.clock.now());
    return true;
  }

  /** See CheckIns. */
  hasCheckedIn(machineId: string): boolean {
    const id = this.#checkedIn.get(machineId);
    return (
      id !== undefined && this.contacts.listedState({ id, machineId }, this.#modules.clock.now()) === "up"
    );
  }

  recordsChanged(): void {
    this.#recordChanges++;
    this.#workers.clear();
  }

  get #tag(): string {
    const { shell, store } = this.#modules.server;
    const members = store.members.list().map(({ name, peerURLs }) => name && peerURLs[0]);
    return `${shell.term} ${this.#recordChanges} ${members}`;
  }

  /** On any server but the leader, the state of each host is unknown. */
  async list(): Promise<HostView[]> {
    const { records, clock } = this.#modules;
    const { hosts } = await records.state("local");
    this.contacts.setHosts(hosts);
    const isAwaited = (host: HostRecord): boolean =>
      !host.joining && this.contacts.awaitsCheckIn(this.#withRaftContact(host), clock.now());
    while (this.isLeader && hosts.some(isAwaited)) await sleep(clock, 100);
    return hosts.map((host) => {
      const { name, role, isWitness, address, machineId, version, roleChange } = host;
      const seenAt = this.isLeader ? this.#reportedContact(host) : undefined;
      const lastContactMs = seenAt === undefined ? null : Math.round(clock.now() - seenAt);
      return {
        name,
        role,
        ...(isWitness && { isWitness }),
        address,
        machineId,
        version,
        state: this.#stateOf(host),
        lastContactMs,
        ...(roleChange && { roleChange: { role: roleChange.role, problem: roleChange.problem } }),
      };
    });
  }

  /** One round of the leader's periodic work. True if the next round may have work even though the store stays the same. */
  async tend(): Promise<boolean> {
    if (!this.isLeader) return false;
    const { records, authority, announce, clock } = this.#modules;
    const state = await records.state("local");
    this.contacts.setHosts(state.hosts);
    const facts = {
      now: clock.wallMs(),
      pins: trustedPins(state.authority),
      unreachableMs: this.#stalled(state.hosts),
    };
    const chores = choresOf(state, facts);
    for (const chore of chores) await this.#do(chore).catch(this.#failed(chore.type));

    const workers = state.hosts.filter(({ role, joining }) => role === "worker" && !joining);
    const lost = workers.filter((host) => this.contacts.isOutOfContact(host, clock.now()));
    const first = this.#nextAnnouncement < lost.length ? this.#nextAnnouncement : 0;
    this.#nextAnnouncement = first + announcementsMax;
    await Promise.all(
      lost.slice(first, this.#nextAnnouncement).map((host) => announce(host, authority.serverUrls)),
    );
    return chores.length > 0 || state.hosts.some(({ joining, role }) => joining || role === "worker");
  }

  #stateOf(host: HostRecord): HostView["state"] {
    if (host.joining) return "joining";
    if (!this.isLeader) return "unknown";
    return this.contacts.listedState(this.#withRaftContact(host), this.#modules.clock.now());
  }

  #withRaftContact(host: HostRecord): JoinedHost {
    const { server, hosts, clock } = this.#modules;
    const member = hosts.memberOf(host);
    if (!member) return host;
    const { progress, stalledMs } = server.raft;
    const heardAt =
      member.ID === server.identity.memberId
        ? clock.now()
        : (progress.get(MemberId(member.ID))?.heardAt ?? Number.NEGATIVE_INFINITY) + stalledMs;
    const follows = (progress.get(MemberId(member.ID))?.match ?? 0) > 0;
    return { ...host, raftContactAt: Math.min(heardAt, clock.now()), follows };
  }

  /** An upgrade takes contact since a restart as proof that check-ins work, so raft does not count on a newer connection. */
  #reportedContact(host: HostRecord): number | undefined {
    const { server, hosts } = this.#modules;
    const seenAt = this.contacts.checkedInAt(host.id);
    const member = hosts.memberOf(host);
    const link = member && server.transport.active().get(MemberId(member.ID));
    return link && seenAt !== undefined && link.connectedSince > seenAt
      ? seenAt
      : this.contacts.contactAt(this.#withRaftContact(host));
  }

  /** True once the server votes, or stands by because enough others do. One at a time, so that the count holds. */
  #promote(host: HostRecord): Promise<boolean> {
    const { server, hosts } = this.#modules;
    const promoted = this.#promotions.run(async () => {
      const member = hosts.memberOf(host);
      if (!member?.name) return false;
      const voters = server.store.members.list().filter(({ isLearner }) => !isLearner);
      if (member.isLearner && voters.length < votersMax) {
        await server.admin.call("MemberPromote", { ID: member.ID });
        this.#modules.audit("MemberPromote", { name: host.name });
      }
      return true;
    });
    return promoted.catch((error: unknown) => {
      if (error instanceof KvError) return false;
      throw error;
    });
  }

  #update({ id, role }: HostRecord, reported: CheckIn, joined: boolean): Promise<void> {
    return this.#modules.records.change((state) => {
      const current = state.hosts.find((host) => host.id === id && host.role === role);
      if (!current) return [];
      const { joining: _joining, roleChange, ...settled } = current;
      const member = roleChange && !isArriving(current) ? { ...settled, roleChange } : settled;
      const record = { ...(joined ? member : current), ...reported };
      return [["hosts", record.name, record], ...(joined ? spendToken(state, current) : [])];
    });
  }

  #stalled(all: readonly HostRecord[]): Map<string, number> {
    const { server, hosts, clock } = this.#modules;
    const stalled = new Map<string, number>();
    for (const host of all) {
      const member = host.joining && hosts.memberOf(host);
      if (!member) continue;
      const isReachable = !member.isLearner || server.transport.active().has(MemberId(member.ID));
      if (isReachable || !this.#unreachableSince.has(host.id))
        this.#unreachableSince.set(host.id, clock.now());
      stalled.set(host.id, clock.now() - this.#unreachableSince.get(host.id)!);
    }
    return stalled;
  }

  async #do(chore: Chore): Promise<void> {
    const { records, authority, clusterKey, hosts, audit, logger } = this.#modules;
    if (chore.type === "delete") return records.change(() => [[chore.kind, chore.key, null]]);
    if (chore.type === "rotate-recovery-key" || chore.type === "rotate-ca") {
      await (chore.type === "rotate-ca" ? authority.rotate() : clusterKey.rotate({ isHandedOut: false }));
      return audit(chore.type);
    }
    if (chore.type === "retire-ca") {
      await authority.retire({ onlyIfUnused: true });
      audit(chore.type);
      logger.info({}, "the previous CA is no longer used and was retired");
      return;
    }
    await hosts.remove(chore.host, { mayRetry: true });
    audit(chore.type, { name: chore.host.name });
    logger.warn(
      { host: chore.host.name, reason: chore.reason },
      "removed a host that did not finish joining",
    );
  }

  #failed(task: string): (error: unknown) => void {
    return (error) => {
      if (!(error instanceof KvError || error instanceof TrustError)) throw error;
      this.#modules.logger.debug({ task, error: messageOf(error) }, "housekeeping failed; will retry");
    };
  }
}
