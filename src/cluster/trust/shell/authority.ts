/** The CA as a service of a server: issuing, rotation, and join tokens. */
import type { Clock } from "../../../base/ports.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { TrustError } from "../core/errors.ts";
import { usersOfOldCa } from "../core/housekeeping.ts";
import { hasUnsavedKey, isExposed } from "../core/key-rotation.ts";
import type { AuthorityView, Hello, Issued, TokenView } from "../core/messages.ts";
import {
  type AuthorityRecord,
  clientUrlOf,
  type RoleName,
  roleFieldsOf,
  tokensMax,
} from "../core/records.ts";
import { formatToken, tokenIdBytes, tokenSecretBytes } from "../core/token.ts";
import {
  expiryOf,
  issue,
  newAuthority,
  type Order,
  pinOf,
  randomHex,
  sha256,
  trustedCertificates,
  trustedPins,
} from "../host/ca.ts";
import type { ClusterKey } from "./cluster-key.ts";
import type { RecordStore } from "./record-store.ts";

export interface AuthorityModules {
  readonly server: Pick<Server, "store">;
  readonly records: RecordStore;
  readonly clusterKey: Pick<ClusterKey, "of">;
  readonly clock: Clock;
}

export class Authority {
  /** The addresses of the witnesses. */
  witnesses: ReadonlySet<string> = new Set();
  readonly #address: string;
  readonly #modules: AuthorityModules;

  constructor(options: { readonly address: string }, modules: AuthorityModules) {
    this.#address = options.address;
    this.#modules = modules;
  }

  /** Addresses of this server and of the others that have started. Clients and workers need no witness, which may be far away. */
  get serverAddresses(): string[] {
    const started = this.#modules.server.store.members.list().filter(({ name }) => name !== "");
    const all = [
      ...new Set([this.#address, ...started.map(({ peerURLs }) => new URL(peerURLs[0]!).hostname)]),
    ];
    const serving = all.filter((address) => !this.witnesses.has(address));
    return serving.length > 0 ? serving : all;
  }

  get serverUrls(): string[] {
    return this.serverAddresses.toSorted().map(clientUrlOf);
  }

  clusterKeyOf(authority: AuthorityRecord): string {
    return this.#modules.clusterKey.of(authority);
  }

  async hello(): Promise<Hello> {
    const authority = await this.#modules.records.authority("local");
    return {
      cluster: authority.cluster,
      authorities: trustedCertificates(authority),
      time: this.#modules.clock.wallMs(),
    };
  }

  issue(authority: AuthorityRecord, order: Order): Issued {
    return {
      certificate: issue(authority, this.clusterKeyOf(authority), order, this.#modules.clock.wallMs()),
      authorities: trustedCertificates(authority),
      servers: this.serverUrls,
    };
  }

  async view(): Promise<AuthorityView> {
    const state = await this.#modules.records.state("linearizable");
    const { certificate, previous, previousKey } = state.authority;
    const pin = pinOf(certificate);
    const usersOfPrevious = previous
      ? usersOfOldCa(state, trustedPins(state.authority), this.#modules.clock.wallMs())
      : null;
    return {
      pin,
      certificate,
      expires: expiryOf(certificate),
      usersOfPrevious,
      rotatingRecoveryKey: previousKey !== undefined,
      exposed: isExposed(state.authority),
      hasUnsavedRecoveryKey: hasUnsavedKey(state.authority),
    };
  }

  /** Hosts renew at their next check-in. The old CA stays trusted until nothing uses it. */
  rotate(): Promise<void> {
    const now = this.#modules.clock.wallMs();
    return this.#modules.records.change((state) => {
      const users = usersOfOldCa(state, trustedPins(state.authority), now);
      if (state.authority.previous && users.length > 0) {
        const problem = `the last rotation is not finished: the previous CA is still used by ${users.join(", ")}`;
        throw new TrustError("trust.conflict", `${problem}; see agent ca status`);
      }
      const rotated = newAuthority(this.clusterKeyOf(state.authority), now, state.authority);
      const previous = { ...rotated.previous!, isExposed: rotated.isCaExposed };
      return [["ca", "current", { ...rotated, previous, isCaExposed: rotated.isKeyExposed }]];
    });
  }

  /** Stops trusting the previous CA. Refused while a host depends on it, because a server could not come back. */
  retire({ onlyIfUnused = false } = {}): Promise<void> {
    return this.#modules.records.change((state) => {
      const { previous, ...authority } = state.authority;
      const issuer = pinOf(authority.certificate);
      if (
        !previous ||
        (onlyIfUnused &&
          usersOfOldCa(state, trustedPins(state.authority), this.#modules.clock.wallMs()).length > 0)
      )
        return [];
      const behind = state.hosts.filter((host) => host.issuer !== issuer).map(({ name }) => name);
      if (behind.length === 0) return [["ca", "current", authority]];
      const problem = `these hosts still use the previous CA: ${behind.join(", ")}`;
      throw new TrustError(
        "trust.conflict",
        `${problem}; start them, or remove them with agent machine remove NAME`,
      );
    });
  }

  async createToken(
    roleName: RoleName,
    ttlMs: number,
    createdBy: string,
  ): Promise<TokenView & { token: string }> {
    const [id, secret] = [randomHex(tokenIdBytes), randomHex(tokenSecretBytes)];
    const expires = Math.round(this.#modules.clock.wallMs() + ttlMs);
    const role = roleFieldsOf(roleName);
    let pin = "";
    await this.#modules.records.change(({ authority, tokens }) => {
      if (tokens.length >= tokensMax)
        throw new TrustError(
          "trust.conflict",
          `there are already ${tokensMax} tokens; revoke some with agent token revoke ID`,
        );
      pin = pinOf(authority.certificate);
      return [["tokens", id, { id, ...role, secretHash: sha256(secret), issuer: pin, expires, createdBy }]];
    });
    const token = formatToken({ ...role, servers: this.serverAddresses, pin, id, secret });
    return { id, ...role, expires, createdBy, usedBy: null, token };
  }

  async tokens(): Promise<TokenView[]> {
    const { tokens, authority } = await this.#modules.records.state("linearizable");
    const trusted = trustedPins(authority);
    return tokens.map(({ id, role, isWitness, expires, createdBy, used, issuer }) => ({
      id,
      role,
      ...(isWitness && { isWitness }),
      expires,
      createdBy,
      usedBy: used?.name ?? null,
      ...(!trusted.includes(issuer) && { caRetired: true }),
    }));
  }

  revokeToken(id: string): Promise<void> {
    return this.#modules.records.change(({ tokens }) => {
      if (tokens.some((token) => token.id === id)) return [["tokens", id, null]];
      throw new TrustError("trust.not-found", `there is no token with the ID ${id}; see agent token list`);
    });
  }
}
