/** Certificates for people and applications. Each belongs to the store's user of the same name. */

import type { Clock } from "../../../base/ports.ts";
import type { AdminClient } from "../../../store/state/admin.ts";
import { TrustError } from "../core/errors.ts";
import { lastExpiry } from "../core/housekeeping.ts";
import type { CredentialView, Issued } from "../core/messages.ts";
import {
  type AuthorityRecord,
  type CredentialRecord,
  credentialsMax,
  type TrustState,
} from "../core/records.ts";
import { roleOfCredential, viewerPrefixes } from "../core/roles.ts";
import { checkedSshKey } from "../core/ssh-access.ts";
import { pinOf, randomHex, trustedPins } from "../host/ca.ts";
import { addRole, addUser, deleteRole, deleteUser, hasUser } from "./accounts.ts";
import type { Authority } from "./authority.ts";
import type { Change, RecordStore } from "./record-store.ts";

export interface CredentialsModules {
  readonly admin: AdminClient;
  readonly records: RecordStore;
  readonly authority: Authority;
  readonly clock: Clock;
}

interface Signing {
  readonly publicKey: string;
  /** Replaces the one that the credentials have. */
  readonly sshKey?: string | undefined;
  readonly lifetimeMs: number;
}

export type IssuedCredential = Issued & CredentialView;
type Unsigned = Omit<CredentialRecord, "issuer" | "expires">;

export class Credentials {
  readonly #modules: CredentialsModules;

  constructor(modules: CredentialsModules) {
    this.#modules = modules;
  }

  async list(): Promise<CredentialView[]> {
    const { credentials, authority } = await this.#modules.records.state("linearizable");
    const trusted = trustedPins(authority);
    return credentials.map((each) => ({
      ...viewOf(each),
      ...(!trusted.includes(each.issuer) && { caRetired: true }),
    }));
  }

  async create(wanted: Omit<Unsigned, "id">, signing: Signing): Promise<IssuedCredential> {
    const { admin } = this.#modules;
    const { name, prefix } = wanted;
    const role = roleOfCredential(wanted);
    const userExists = await hasUser(admin, name);
    const issued = await this.#sign(signing, ({ credentials }) => {
      const conflict = (message: string): TrustError => new TrustError("trust.conflict", message);
      if (name === "root")
        throw conflict("the name root is reserved for root on a server; choose another name");
      if (credentials.some((each) => each.name === name))
        throw conflict(
          `credentials named ${name} already exist; use agent credentials renew ${name}, or revoke them first`,
        );
      if (userExists && role !== null)
        throw conflict(
          `the store already has a user ${name}; choose another name, or pass --existing-user to use its roles`,
        );
      if (!userExists && role === null)
        throw new TrustError("trust.not-found", `the store has no user ${name}; see agent user list`);
      if (credentials.length >= credentialsMax)
        throw conflict(`there are already ${credentialsMax} credentials; revoke some`);
      return { ...wanted, id: randomHex(8) };
    });
    if (role === null) return issued;
    if (prefix !== undefined) {
      await deleteRole(admin, role);
      await addRole(admin, role, "READWRITE", [prefix]);
    }
    if (needsOwnRole(wanted))
      await addRole(admin, role, "READ", wanted.role === "viewer" ? viewerPrefixes : []);
    await addUser(admin, name, role);
    return issued;
  }

  /** Earlier certificates stay valid until they expire, so an application can switch without an outage. */
  renew(name: string, signing: Signing): Promise<IssuedCredential> {
    return this.#sign(signing, (state) => {
      const record = find(state, name);
      const expiries = trustedPins(state.authority).map((pin) => [pin, lastExpiry(record, pin)]);
      return { ...record, earlier: Object.fromEntries(expiries) };
    });
  }

  async revoke(name: string): Promise<void> {
    const { admin, records } = this.#modules;
    const record = find(await records.state("linearizable"), name);
    const role = roleOfCredential(record);
    // The record goes last, so that an interrupted revocation can be repeated.
    if (role !== null) await deleteUser(admin, name);
    if (role !== null && record.role === "application") await deleteRole(admin, role);
    await records.change(() => [["credentials", name, null]]);
  }

  async #sign(
    { publicKey, sshKey, lifetimeMs }: Signing,
    choose: (state: TrustState) => Unsigned,
  ): Promise<IssuedCredential> {
    const { records, authority, clock } = this.#modules;
    let result: IssuedCredential | undefined;
    const sign = (unsigned: Unsigned, ca: AuthorityRecord): Change[] => {
      const { name, id } = unsigned;
      const record = {
        ...unsigned,
        ...(sshKey !== undefined && { sshKey: checkedSshKey(sshKey) }),
        issuer: pinOf(ca.certificate),
        expires: Math.round(clock.wallMs() + lifetimeMs),
        lifetimeMs,
      };
      result = {
        ...viewOf(record),
        ...authority.issue(ca, { identity: { kind: "credential", name, id }, publicKey, lifetimeMs }),
      };
      return [["credentials", name, record]];
    };
    await records.change((state) => sign(choose(state), state.authority));
    return result!;
  }
}

/** True for the roles that `agent init` does not create. */
function needsOwnRole({ role }: Omit<Unsigned, "id">): boolean {
  return role === "viewer" || role === "deployer" || role === "metrics";
}

function find({ credentials }: TrustState, name: string): CredentialRecord {
  const record = credentials.find((each) => each.name === name);
  if (record) return record;
  throw new TrustError(
    "trust.not-found",
    `there are no credentials named ${name}; see agent credentials list`,
  );
}

export function viewOf({
  id: _id,
  issuer: _issuer,
  earlier: _earlier,
  lifetimeMs: _lifetimeMs,
  ...view
}: CredentialRecord): CredentialView {
  return { ...view, ...(view.role === "viewer" && { hidesValues: true }) };
}
