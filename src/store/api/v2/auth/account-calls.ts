/**
 * v2's users and roles are v3's (etcd.md 14.8), so what etcd keeps in one record is several calls here; one that fails leaves those before
 * it. Each is judged by the store.
 */
import type { AdminClient, AdminRequest, AdminResponse, AdminRpc } from "../../../state/admin.ts";
import { KvError } from "../../../state/errors.ts";
import type { Caller } from "../../../state/kv.ts";

export const rootName = "root";
/** The role, and the user, of those who do not say who they are (store/server/auth/v2-callers.ts). */
export const guestName = "guest";

export interface AccountCallsModules {
  readonly admin: Pick<AdminClient, "call">;
  /** Asked before each call: the one before may have changed what a password is worth. */
  readonly identify: () => Caller | Promise<Caller>;
}

export class AccountCalls {
  readonly #modules: AccountCallsModules;

  constructor(modules: AccountCallsModules) {
    this.#modules = modules;
  }

  async call<Name extends AdminRpc>(name: Name, request: AdminRequest<Name>): Promise<AdminResponse<Name>> {
    const { admin, identify } = this.#modules;
    return admin.call(name, request, { caller: await identify() });
  }

  /** Null where there is none of that name. */
  async find<Name extends "UserGet" | "RoleGet">(
    name: Name,
    request: AdminRequest<Name>,
  ): Promise<AdminResponse<Name> | null> {
    try {
      return await this.call(name, request);
    } catch (error) {
      const missing = ["auth.user-not-found", "auth.role-not-found"];
      if (error instanceof KvError && missing.includes(error.code)) return null;
      throw error;
    }
  }
}
