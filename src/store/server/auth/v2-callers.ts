/**
 * Who calls the v2 API (etcd.md 14.8): the user of Basic credentials, the one that the client's certificate names if there is one, or nobody. Nobody is the
 * user `guest` where there is one without a password, which /v2/auth makes when it turns auth on: v2 clients expect that they may go on.
 * Where auth was turned on through v3 there is none, and who does not say who he is is refused, as by v3.
 */
import type { Callers, Credentials } from "../../api/v2/keys.ts";
import { anonymous } from "../../api/v3/gate.ts";
import type { AuthTable } from "../../state/auth/auth-table.ts";
import { KvError } from "../../state/errors.ts";
import type { Caller } from "../../state/kv.ts";
import type { Authenticator } from "./authenticator.ts";
import { basicOf } from "./basic.ts";

export const guestName = "guest";

export interface V2CallersModules {
  readonly table: Pick<AuthTable, "enabled" | "revision" | "user">;
  readonly authenticator: Pick<Authenticator, "checkPassword">;
}

export class V2Callers implements Callers {
  readonly #modules: V2CallersModules;

  constructor(modules: V2CallersModules) {
    this.#modules = modules;
  }

  identify({ authorization, certificateUser, address }: Credentials): Caller | Promise<Caller> {
    const { table } = this.#modules;
    if (!table.enabled) return anonymous;
    if (authorization !== undefined) return this.#userOf(authorization, address);
    if (certificateUser !== null && table.user(certificateUser)) return current(certificateUser, table);
    return table.user(guestName)?.options?.no_password ? current(guestName, table) : anonymous;
  }

  async #userOf(authorization: string, address: string | undefined): Promise<Caller> {
    const { table, authenticator } = this.#modules;
    const basic = basicOf(authorization);
    if (basic === null) throw new KvError("auth.failed");
    await authenticator.checkPassword(basic.name, basic.password, { address });
    // As old as the check: after a change of users the password counts anew.
    return { user: basic.name, authRevision: table.revision };
  }
}

/** Somebody whose identity does not grow old. */
function current(user: string, table: V2CallersModules["table"]): Caller {
  return {
    user,
    get authRevision() {
      return table.revision;
    },
  };
}
