/** The records, users and certificates of services with StoreAccess=. Every operation can be repeated. */
import { isDeepStrictEqual } from "node:util";
import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { holds } from "../../../units/core/registry-writes.ts";
import { TrustError } from "../core/errors.ts";
import { userOf } from "../core/identity.ts";
import type { Issued } from "../core/messages.ts";
import {
  clientUrlOf,
  type ServiceRecord,
  serviceRecordsMax,
  trustPrefix,
  votersMax,
} from "../core/records.ts";
import { servicePrefixOf } from "../core/service-access.ts";
import { addRole, addUser, deleteRole, deleteUser } from "./accounts.ts";
import type { Authority } from "./authority.ts";
import type { RecordStore } from "./record-store.ts";

interface Modules {
  readonly server: Pick<Server, "admin" | "kv" | "store">;
  readonly records: RecordStore;
  readonly authority: Authority;
}

export class ServiceAccounts {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  list(): Promise<ServiceRecord[]> {
    return this.#modules.records.list("services", "linearizable");
  }

  get(name: string): Promise<ServiceRecord | undefined> {
    return this.#modules.records.get("services", name, "linearizable");
  }

  /** Fails unless the stored record is still `before`, because a former leader may be the caller. */
  replace(name: string, before: ServiceRecord | undefined, after: ServiceRecord | null): Promise<void> {
    return this.#modules.records.change(({ services }) => {
      const stored = services.find((each) => each.name === name);
      if (!isDeepStrictEqual(stored, before))
        throw new TrustError("trust.unavailable", `the store access of ${name} has changed; try again`);
      if (!before && services.length >= serviceRecordsMax)
        throw new TrustError(
          "trust.conflict",
          `${serviceRecordsMax} services already have keys in the store; remove some, with their volumes`,
        );
      return [["services", name, after]];
    });
  }

  /** Deletes the keys and the user of a revoked service. The record goes last. */
  async delete(record: ServiceRecord): Promise<void> {
    const { kv, admin } = this.#modules.server;
    const { name } = record;
    const key = utf8.encode(servicePrefixOf(name));
    const { succeeded } = await kv.txn({
      compare: [holds(`${trustPrefix}services/${name}`, JSON.stringify(record))],
      success: [{ request_delete_range: { key, range_end: prefixEnd(key) } }],
    });
    if (succeeded) {
      const user = userOf({ kind: "service", name });
      await deleteUser(admin, user);
      await deleteRole(admin, user);
    }
    await this.replace(name, record, null);
  }

  /** The certificate is valid for as long as the service has access and the host belongs to the cluster. */
  async issue(name: string, machineId: string, publicKey: string): Promise<Issued> {
    const { server, records, authority } = this.#modules;
    const state = await records.state("linearizable");
    const id = state.services.find((each) => each.name === name)?.id;
    const host = state.hosts.find((each) => each.machineId === machineId)?.id;
    if (!id || !host) throw new TrustError("trust.not-found", `the service ${name} has no StoreAccess=`);
    const identity = { kind: "service", name, id, host } as const;
    const issued = authority.issue(state.authority, { identity, publicKey });
    const user = userOf(identity);
    if (!server.store.auth.table.user(user)?.roles.includes(user)) {
      await addRole(server.admin, user, "READWRITE", [servicePrefixOf(name)]);
      await addUser(server.admin, user, user);
    }
    // While there are too few voters, a learner is about to become one.
    const voters = server.store.members.list().filter(({ isLearner }) => !isLearner);
    if (voters.length < votersMax) return issued;
    return { ...issued, servers: voters.map(({ peerURLs }) => clientUrlOf(new URL(peerURLs[0]!).hostname)) };
  }
}
