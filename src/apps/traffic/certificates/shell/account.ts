/** The cluster's ACME account. Its key stays the same for every directory, so the proxies' thumbprint does too. */

import { lazy } from "../../../../base/lazy.ts";
import { IssueError } from "../core/errors.ts";
import type { AcmeSettings } from "../core/plan.ts";
import { type AccountRecord, accountIn, certificateKeys, secretNames } from "../core/records.ts";
import { accountDelayMs, pauseMs, plausible } from "../core/schedule.ts";
import type { Acme, CertificateModules } from "./ports.ts";
import type { CertificateStore } from "./store.ts";

interface AccountKey {
  readonly key: string;
  readonly thumbprint: string;
}

interface Session {
  readonly digest: string;
  readonly acme: Acme;
  isRegistered?: Promise<boolean>;
}

export class Account {
  /** Creates the key if there is none. */
  readonly key: () => Promise<AccountKey> = lazy(() => this.#openKey());
  readonly #store: CertificateStore;
  readonly #modules: CertificateModules;
  #session: Session | null = null;

  constructor(store: CertificateStore, modules: CertificateModules) {
    this.#store = store;
    this.#modules = modules;
  }

  /** For requests that need no registration. */
  async client(settings: AcmeSettings): Promise<Acme> {
    return (await this.#open(settings)).acme;
  }

  /** Null if the CA is down or rejects the account. All orders are then paused. */
  async registered(settings: AcmeSettings): Promise<Acme | null> {
    const session = await this.#open(settings);
    session.isRegistered ??= this.#register(session, settings);
    return (await session.isRegistered) ? session.acme : null;
  }

  /** Makes the next order contact the CA first, which tells an outage from a problem with one name. */
  disconnect(): void {
    this.#session = null;
  }

  async pause(error: IssueError, { directory, digest }: AcmeSettings): Promise<void> {
    const { clock, logger } = this.#modules;
    const { retryAfterMs } = error.detail;
    logger.warn({ directory, problem: error.message }, "paused all certificate orders");
    await this.#change((account) => {
      const failures = (account.failures ?? 0) + 1;
      const until =
        Math.floor(clock.wallMs()) + Math.max(pauseMs(retryAfterMs ?? 0), accountDelayMs(failures));
      if (isBinding(account, directory, clock.wallMs()) && account.pause!.until > until) return undefined;
      const settings =
        retryAfterMs === undefined && !isBinding(account, directory, clock.wallMs()) ? digest : undefined;
      return { ...account, failures, pause: { directory, until, error: error.message, settings } };
    });
  }

  /** Ends a pause, unless the CA has asked for it. */
  async resume({ directory }: AcmeSettings): Promise<void> {
    await this.#change((account) =>
      account.pause && !isBinding(account, directory, this.#modules.clock.wallMs())
        ? { ...account, pause: undefined, failures: undefined }
        : undefined,
    );
  }

  async #open(settings: AcmeSettings): Promise<Session> {
    const { key: accountKey } = await this.key();
    if (this.#session?.digest === settings.digest) return this.#session;
    const eabKey = (): Promise<string> => this.#store.readUserSecret(settings.eabSecret!, "--eab-secret");
    const acme = this.#modules.openAcme({ settings, accountKey, eabKey, signal: this.#store.signal });
    this.#session = { digest: settings.digest, acme };
    return this.#session;
  }

  async #register(session: Session, settings: AcmeSettings): Promise<boolean> {
    try {
      await session.acme.register();
      await this.resume(settings);
      return true;
    } catch (error) {
      const isCurrent = (): boolean => this.#session === session;
      try {
        if (!(error instanceof IssueError)) throw error;
        if (isCurrent() && !this.#store.signal.aborted) await this.pause(error, settings);
        return false;
      } finally {
        if (isCurrent()) this.disconnect();
      }
    }
  }

  async #openKey(): Promise<AccountKey> {
    const { pki } = this.#modules;
    const stored = accountIn(this.#store.records());
    const key = stored && (await this.#store.readSecret(secretNames.account, stored.version));
    if (key) return { key, thumbprint: stored.thumbprint };
    const fresh = pki.newKey();
    const thumbprint = await pki.thumbprintOf(fresh);
    const version = await this.#store.writeSecret(secretNames.account, fresh);
    const account: AccountRecord = { format: 1, version, thumbprint };
    const isStored = await this.#store.change((records) =>
      accountIn(records)?.version === stored?.version ? { [certificateKeys.account]: account } : {},
    );
    return isStored ? { key: fresh, thumbprint } : this.#openKey();
  }

  #change(decide: (account: AccountRecord) => AccountRecord | undefined): Promise<boolean> {
    return this.#store.change((records) => {
      const account = accountIn(records);
      const changed = account && decide(account);
      return changed ? { [certificateKeys.account]: changed } : {};
    });
  }
}

/** True if the CA's Retry-After has not ended. */
function isBinding({ pause }: AccountRecord, directory: string, wallMs: number): boolean {
  return (
    pause?.directory === directory &&
    pause.settings === undefined &&
    plausible(pause.until, "pause", wallMs) > wallMs
  );
}
