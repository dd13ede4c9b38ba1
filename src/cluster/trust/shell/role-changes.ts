/** The cluster's side of a change of role (core/role-change.ts). Every step can be repeated. */
import { hex } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { removalObstacle } from "../../../store/server/core/quorum.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { readFormat } from "../../records/format.ts";
import { TrustError } from "../core/errors.ts";
import { userOf } from "../core/identity.ts";
import type { HostView, Issued, RoleCommitted } from "../core/messages.ts";
import { certificateIdOf, type HostRecord, type HostRole } from "../core/records.ts";
import {
  committed,
  hostIn,
  isArriving,
  type RoleRequest,
  roleOfCertificate,
  withCertificateId,
  withProblem,
  withRequest,
} from "../core/role-change.ts";
import { roleOfHost } from "../core/roles.ts";
import { randomHex } from "../host/ca.ts";
import type { RoleCheck } from "../security.ts";
import { addUser, revokeRole } from "./accounts.ts";
import type { Authority } from "./authority.ts";
import type { Hosts } from "./hosts.ts";
import type { Change, RecordStore } from "./record-store.ts";

export interface RoleChangesModules {
  readonly server: Pick<Server, "kv" | "admin">;
  readonly records: RecordStore;
  readonly authority: Authority;
  readonly hosts: Hosts;
  readonly listHosts: () => Promise<HostView[]>;
  readonly checks: readonly RoleCheck[];
  readonly clock: Clock;
}

export class RoleChanges {
  readonly #ownName: string;
  readonly #modules: RoleChangesModules;

  constructor(ownName: string, modules: RoleChangesModules) {
    this.#ownName = ownName;
    this.#modules = modules;
  }

  async request(request: RoleRequest, isForced: boolean): Promise<void> {
    const { server, records, hosts, listHosts } = this.#modules;
    const host = await hosts.find(request.name, "linearizable");
    if (host.role !== request.role) await this.#check(host, request.role, isForced);
    const member = hosts.memberOf(host);
    const facts = {
      format: await readFormat(server.kv),
      hosts: await listHosts(),
      quorumObstacle: member ? removalObstacle(await hosts.servers(), hex(member.ID)) : null,
    };
    await records.change((state) => [["hosts", request.name, withRequest(state, request, facts)]]);
  }

  async certify(name: string, publicKey: string): Promise<Issued> {
    const { records, hosts } = this.#modules;
    const host = await this.#update(name, (each) => withCertificateId(each, randomHex(8)));
    return hosts.certify(await records.authority("linearizable"), committed(host), publicKey);
  }

  async decline(name: string, problem: string): Promise<void> {
    await this.#update(name, (host) => withProblem(host, problem));
  }

  /** The last step that the host's old agent takes. A server must leave Raft while it runs, because the removal may need its vote. */
  async prepare(name: string, certificateId: string | undefined): Promise<void> {
    const { hosts } = this.#modules;
    const host = await hosts.find(name, "linearizable");
    if (roleOfCertificate(host, certificateId) === "worker") await hosts.removeMember(host);
  }

  async commit(name: string, certificateId: string | undefined): Promise<RoleCommitted> {
    const { records, authority, hosts } = this.#modules;
    const before = await hosts.find(name, "linearizable");
    const role = roleOfCertificate(before, certificateId);
    // Both certificates name one user, who may be an admin only while the record is a server's.
    if (role === "worker") {
      await hosts.removeMember(before);
      await this.#setUserRole(name, role);
    }
    await records.change((state) => {
      const host = hostIn(state, name);
      roleOfCertificate(host, certificateId);
      if (isArriving(host)) return [];
      const changes: Change[] = [["hosts", name, committed(host)]];
      if (role === "server") return changes;
      const id = certificateIdOf(host);
      changes.push(["revoked", id, { id, at: this.#modules.clock.wallMs() }]);
      if (!host.roleChange!.keepsKeys)
        changes.push(["ca", "current", { ...state.authority, isKeyExposed: true, isCaExposed: true }]);
      return changes;
    });
    if (role === "worker") return { role, servers: authority.serverUrls };
    await this.#setUserRole(name, role);
    const clusterKey = authority.clusterKeyOf(await records.authority("linearizable"));
    return { role, servers: authority.serverUrls, clusterKey };
  }

  async #check(host: HostRecord, role: HostRole, isForced: boolean): Promise<void> {
    const { authority, checks } = this.#modules;
    // The caller could not follow the change here, and only another server can tell which images it lacks.
    if (host.name === this.#ownName && authority.serverUrls.length > 1)
      throw new TrustError(
        "trust.conflict",
        `${host.name} cannot demote itself; run the command on another server`,
      );
    for (const check of checks) {
      const problem = await check({ host, role, isForced });
      if (problem !== null) throw new TrustError("trust.conflict", problem);
    }
  }

  async #setUserRole(name: string, role: HostRole): Promise<void> {
    const { admin } = this.#modules.server;
    const user = userOf({ kind: role, name });
    await addUser(admin, user, roleOfHost(role));
    await revokeRole(admin, user, roleOfHost(role === "server" ? "worker" : "server"));
  }

  async #update(name: string, change: (host: HostRecord) => HostRecord): Promise<HostRecord> {
    let changed: HostRecord | undefined;
    await this.#modules.records.change((state) => {
      changed = change(hostIn(state, name));
      return [["hosts", name, changed]];
    });
    return changed!;
  }
}
