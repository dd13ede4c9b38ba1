/** Performs the tasks of core/plan.ts. The manager runs one task at a time for each name. */

import { lazy } from "../../../../base/lazy.ts";
import { IssueError, rejected, unavailable } from "../core/errors.ts";
import { isWildcard } from "../core/names.ts";
import { type AcmeSettings, type Facts, type Progress, pauseEnd } from "../core/plan.ts";
import {
  accountIn,
  type Challenge,
  caIn,
  certificateKeys,
  type Issued,
  type NameRecord,
  nameRecordIn,
  type Order,
  privateOrigin,
  secretNames,
} from "../core/records.ts";
import * as schedule from "../core/schedule.ts";
import { Account } from "./account.ts";
import type { Acme, CertificateModules, Leaf, Pki } from "./ports.ts";
import type { CertificateStore } from "./store.ts";

/** The first failures are not reported, because a new proxy needs a moment to start. */
const checksBeforeReport = 3;
/** After this many, one host that is down no longer prevents an order. */
const checksBeforePartial = 5;
const checkValidMs = 10 * 60_000;
/** Without a name check, the time that the proxies get to start. */
const uncheckedDelayMs = 5000;
/** An order that still has not ended is given up. */
const attemptsPerOrder = 5;

/** Methods reject with ServiceError or KvError. Other failures go into the records. */
export class Issuer {
  readonly account: Account;
  /** Creates the CA if there is none. */
  readonly privateCa: () => Promise<string> = lazy(() => this.#openCa());
  readonly #signer: () => Promise<ReturnType<Pki["signerOf"]>> = lazy(async () =>
    this.#modules.pki.signerOf(await this.privateCa()),
  );
  readonly #store: CertificateStore;
  readonly #modules: CertificateModules;

  constructor(store: CertificateStore, modules: CertificateModules) {
    this.account = new Account(store, modules);
    this.#store = store;
    this.#modules = modules;
  }

  async verify(host: string, progress: Progress): Promise<void> {
    const { version } = nameRecordIn(this.#store.records(), host)!.issued!;
    if (await this.#store.hasSecret(secretNames.leaf(host), version)) {
      progress.verified = version;
      return;
    }
    this.#modules.logger.warn({ host }, "the secret of a certificate is gone; replacing the certificate");
    await this.#store.changeName(host, (record) =>
      record.issued?.version === version ? { format: 1, host, pause: record.pause } : undefined,
    );
  }

  async sign(host: string, progress: Progress): Promise<void> {
    const sign = await this.#signer();
    await this.#install(host, sign(host, this.#now()), privateOrigin, progress);
  }

  async check(host: string, progress: Progress, settings: AcmeSettings): Promise<void> {
    const { thumbprint } = await this.account.key();
    const pass = (challenge: Challenge, delayMs = 0): void => {
      progress.passed = { challenge, from: this.#now() + delayMs, until: this.#now() + checkValidMs };
    };
    if (settings.skipNameCheck && !isWildcard(host)) return pass("http-01", uncheckedDelayMs);
    const message = `a certificate for ${host} needs a DNS-01 challenge; run agent ingress set --dns-command, or agent certificate upload`;
    const problem = isWildcard(host)
      ? { message, isPartial: false }
      : await this.#modules.checkName(host, thumbprint);
    if (!problem) return pass("http-01");
    if (settings.dnsCommand) return pass("dns-01");
    const failures = (progress.failedChecks ?? 0) + 1;
    if (problem.isPartial && failures >= checksBeforePartial) return pass("http-01");
    progress.failedChecks = failures;
    progress.checkAt = this.#now() + schedule.checkDelayMs(failures);
    if (failures >= checksBeforeReport || isWildcard(host)) await this.report(host, problem.message);
  }

  /** Writes only if the message is new. */
  async report(host: string, error: string): Promise<void> {
    if (
      await this.#store.changeName(host, (record) =>
        record.error === error ? undefined : { ...record, error },
      )
    )
      this.#modules.logger.warn({ host, problem: error }, "cannot request a certificate");
  }

  /** The backoff is stored before the CA is asked, so that orders stay bounded even if every leader dies before it stores the URL. */
  async order(host: string, challenge: Challenge, progress: Progress, facts: Facts): Promise<void> {
    const { settings } = facts;
    const { directory, digest } = settings;
    const before = nameRecordIn(this.#store.records(), host);
    const acme = await this.account.registered(settings);
    if (!acme) return;
    const keyVersion = await this.#store.writeSecret(secretNames.orderKey(host), this.#modules.pki.newKey());
    const order: Order = { directory, keyVersion, challenge, url: null };
    const attempts = (before?.settings === digest ? (before.attempts ?? 0) : 0) + 1;
    const isStarted = await this.#store.changeName(
      host,
      (record) => {
        const records = this.#store.records();
        const allowedAt = Math.max(
          pauseEnd(record, { ...facts, records, wallMs: this.#now() }),
          schedule.nextOrderAt(accountIn(records), this.#now()),
        );
        if (
          allowedAt > this.#now() ||
          nameRecordIn(records, host)?.issued?.version !== before?.issued?.version
        )
          return undefined;
        const retryAt = this.#now() + schedule.orderDelayMs(attempts);
        return { ...record, order, attempts, retryAt, settings: digest, pause: undefined, error: undefined };
      },
      (records) => {
        const account = accountIn(records);
        const bucketFullAt = account && schedule.bucketAfterOrder(account, this.#now());
        return account ? { [certificateKeys.account]: { ...account, bucketFullAt } } : {};
      },
    );
    if (!isStarted) return;
    progress.passed = progress.failedChecks = undefined;
    await this.#attempt(host, order, settings, async () => {
      const replaces = before?.issued?.origin === directory ? before.issued.renewalId : undefined;
      const url = await acme.newOrder(host, replaces);
      this.#modules.logger.info({ host, challenge, url }, "ordered a certificate");
      await this.#changeOrder(host, order, (record) => ({
        ...record,
        order: { ...order, url },
        retryAt: undefined,
      }));
    });
  }

  async resume(host: string, progress: Progress, settings: AcmeSettings): Promise<void> {
    const order = nameRecordIn(this.#store.records(), host)!.order!;
    const key = await this.#store.readSecret(secretNames.orderKey(host), order.keyVersion);
    if (key === null || (order.challenge === "dns-01" && !settings.dnsCommand))
      return this.#changeOrder(host, order, (record) => ({ ...record, order: undefined }));
    const acme = await this.account.registered(settings);
    if (!acme) return;
    await this.#attempt(host, order, settings, async () =>
      this.#install(
        host,
        await this.#complete(acme, { host, order, key }, settings),
        order.directory,
        progress,
      ),
    );
  }

  async askRenewalInfo(host: string, progress: Progress, settings: AcmeSettings): Promise<void> {
    const { pki, logger } = this.#modules;
    const issued = nameRecordIn(this.#store.records(), host)!.issued!;
    const acme = await this.account.client(settings);
    const info = await acme.renewalInfo(issued.renewalId!).catch((error: unknown) => {
      if (!(error instanceof IssueError)) throw error;
      logger.debug({ host, problem: error.message }, "failed to get renewal information");
      return { window: undefined, retryAfterMs: error.detail.retryAfterMs };
    });
    progress.renewalInfoAt = this.#now() + schedule.renewalPollMs(info?.retryAfterMs);
    const window = info?.window;
    if (!window || `${window}` === `${issued.window}`) return;
    const renewAt = schedule.renewalTimeIn(window, issued, pki.fraction());
    await this.#store.changeName(host, (record) =>
      record.issued?.version === issued.version
        ? { ...record, issued: { ...issued, window, renewAt } }
        : undefined,
    );
  }

  async #complete(
    acme: Acme,
    { host, order, key }: { host: string; order: Order; key: string },
    { dnsCommand = "", dnsSecret }: AcmeSettings,
  ): Promise<Leaf> {
    const environment = async (): Promise<string> =>
      dnsSecret ? this.#store.readUserSecret(dnsSecret, "--dns-secret") : "";
    const dns = this.#modules.openDns(dnsCommand, environment, this.#store.signal);
    const chain = await acme.complete({ url: order.url!, host, key, challenge: order.challenge, dns });
    const leaf = this.#modules.pki.readLeaf(`${chain}\n${key}`, this.#now());
    const bad = (problem: string): string =>
      `the CA returned an unusable certificate for ${host} (${problem}); check the leader's clock and --acme-directory`;
    if ("problem" in leaf) throw (leaf.isEarly ? unavailable : rejected)(bad(leaf.problem));
    if (!leaf.names.includes(host)) throw rejected(bad("it is for other names"));
    return leaf;
  }

  async #attempt(
    host: string,
    order: Order,
    settings: AcmeSettings,
    work: () => Promise<void>,
  ): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof IssueError) || this.#store.signal.aborted) throw error;
      const { code, retryAfterMs, isAccountWide } = error.detail;
      this.#modules.logger.warn({ host, problem: error.message }, "failed to get a certificate");
      if (code === "certificates.unavailable") this.account.disconnect();
      if (isAccountWide) await this.account.pause(error, settings);
      await this.#changeOrder(host, order, (record) => {
        const attempts = record.attempts ?? 1;
        const isKept =
          code === "certificates.unavailable" && order.url !== null && attempts < attemptsPerOrder;
        const until = retryAfterMs === undefined ? undefined : this.#now() + schedule.pauseMs(retryAfterMs);
        return {
          ...record,
          order: isKept ? order : undefined,
          // Resuming the order is the next attempt.
          attempts: isKept ? attempts + 1 : attempts,
          retryAt: this.#now() + schedule.orderDelayMs(attempts),
          settings: settings.digest,
          pause: until ? { directory: order.directory, until } : undefined,
          error: error.message,
        };
      });
    }
  }

  async #changeOrder(host: string, order: Order, decide: (record: NameRecord) => NameRecord): Promise<void> {
    await this.#store.changeName(host, (record) =>
      record.order?.keyVersion === order.keyVersion ? decide(record) : undefined,
    );
  }

  async #install(host: string, leaf: Leaf, origin: string, progress: Progress): Promise<void> {
    const { pem, notBefore, notAfter, issuer } = leaf;
    const version = await this.#store.writeSecret(secretNames.leaf(host), pem);
    const obtainedAt = this.#now();
    const renewalId = origin === privateOrigin ? undefined : leaf.renewalId;
    const renewAt = schedule.renewalTime(leaf, obtainedAt);
    const issued: Issued = { version, notBefore, notAfter, issuer, origin, obtainedAt, renewAt, renewalId };
    progress.verified = version;
    progress.renewalInfoAt = undefined;
    await this.#store.changeName(host, (record) => ({
      format: 1,
      host,
      issued: { ...issued, previous: record.issued?.version },
    }));
    const level = origin === privateOrigin ? "debug" : "info";
    this.#modules.logger[level](
      { host, issuer, expires: new Date(notAfter).toISOString() },
      "stored a certificate",
    );
  }

  async #openCa(): Promise<string> {
    const stored = caIn(this.#store.records());
    const ca = stored && (await this.#store.readSecret(secretNames.ca, stored.version));
    if (ca) return ca;
    const version = await this.#store.writeSecret(secretNames.ca, this.#modules.pki.newCa(this.#now()));
    await this.#store.change((records) =>
      caIn(records)?.version === stored?.version ? { [certificateKeys.ca]: { format: 1, version } } : {},
    );
    return this.#openCa();
  }

  #now(): number {
    return Math.floor(this.#modules.clock.wallMs());
  }
}
