/** This host's side of the check-in: keeps its certificate, trusted CAs and list of servers up to date. */

import { X509Certificate } from "node:crypto";
import { withJitter } from "../../../base/backoff.ts";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { highestFormat } from "../../../base/format.ts";
import { Instant } from "../../../base/ids.ts";
import { LimitedLog } from "../../../base/limited-log.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { alignedTick } from "../../../base/repeat.ts";
import { agentVersion } from "../../../base/version.ts";
import { isSignedBy } from "../../../host/tls/trust.ts";
import { isRenewalDue } from "../core/identity.ts";
import {
  type CheckedIn,
  type CheckIn,
  checkInMs,
  hostDownMs,
  type Issued,
  serverCheckInMs,
  workerCheckInMs,
} from "../core/messages.ts";
import type { HostRole } from "../core/records.ts";
import { newKeyPair, pinOf } from "../host/ca.ts";
import type { HostFiles, HostSettings } from "../host/host-files.ts";

export interface HostLinkModules {
  readonly files: HostFiles;
  /** Both go to the leader, and reject with AgentError. */
  readonly checkIn: (request: CheckIn) => Promise<CheckedIn>;
  readonly renew: (publicKey: string) => Promise<Issued>;
  /** Only on a server: signs with the CA in its own store. This works without a quorum, and with an expired certificate. */
  readonly renewAlone?: (publicKey: string) => Promise<Issued>;
  /** Only on a server: changes whenever a check-in could get another response, or the leader could be out of reach. */
  readonly clusterState?: () => string;
  readonly serversChanged?: (servers: readonly string[], previous: readonly string[]) => void;
  /** Only on a worker: the factor for its pauses (units/core/pace.ts). */
  readonly stretch?: () => number;
  /** Called after each check-in, with the role that this host is to change to. */
  readonly roleRequested?: ((role: HostRole | null) => void) | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Starts to renew the certificates of this host's replicas if `state` is new, and returns true once all are renewed. The state changes with
 * the host's certificate, the CAs and the servers.
 */
export type RenewReplicas = (state: string) => boolean;

/** The CA that signed this host's certificate, and its pin. `key` identifies the files that this was computed from. */
interface Signer {
  readonly key: string;
  readonly signer: string | undefined;
  readonly issuer: string;
}

const retryFirstMs = 50;
const stateCheckMs = 1000;
/** Reports are at most 3 s apart. If they end, a check-in follows before the leader counts the host as down. */
const reportWaitMs = hostDownMs - 500;
const knownServersMax = 10;
/** A host whose clock is wrong finds every new certificate due again. */
const renewalPauseMs = 60_000;

export class HostLink {
  readonly #modules: HostLinkModules;
  readonly #failures: LimitedLog;
  #settings: HostSettings;
  #timer: Timer | null = null;
  #closed = false;
  #retryMs = retryFirstMs;
  #contactAt: number;
  #renewed = { at: Number.NEGATIVE_INFINITY, serial: "" };
  #signer: Signer | null = null;
  #joined = false;
  #renewReplicas: RenewReplicas | null = null;
  /** While the state stays the same, the leader expects no check-in before `until`. */
  #quiet: { readonly state: string; readonly until: number } | null = null;
  #problem: string | null = null;
  /** Null while a check-in is under way, and after one has failed. */
  #tag: { readonly value: string; readonly until: number; isRenewed: boolean } | null = null;

  constructor(settings: HostSettings, modules: HostLinkModules) {
    this.#settings = settings;
    this.#modules = modules;
    this.#contactAt = modules.clock.now();
    this.#failures = new LimitedLog(
      { message: "failed to check in with the leader; retrying", counter: "failures" },
      modules,
    );
  }

  get servers(): readonly string[] {
    return this.#settings.servers;
  }

  /** True if the last check-in succeeded, and the leader counts this host as a full member. */
  get isJoined(): boolean {
    return this.#joined;
  }

  get problem(): string | null {
    return this.#certificateProblem() ?? (this.#isOutOfContact ? this.#problem : null);
  }

  get #isOutOfContact(): boolean {
    return this.#modules.clock.now() - this.#contactAt > hostDownMs * this.#stretch;
  }

  onRenewal(renewReplicas: RenewReplicas): void {
    this.#renewReplicas = renewReplicas;
  }

  start(): void {
    const { clock, clusterState } = this.#modules;
    if (this.#quiet && clock.now() < this.#quiet.until && clusterState?.() === this.#quiet.state) {
      this.#contactAt = clock.now();
      this.#timer = clock.at(alignedTick(clock, stateCheckMs), () => this.start());
      return;
    }
    this.#quiet = null;
    void this.#run();
  }

  /** See CheckIns. */
  tag(): string | undefined {
    return this.#tag?.value;
  }

  /** See CheckIns. */
  reported(value: string, isCurrent: boolean): void {
    const { clock } = this.#modules;
    const tag = this.#tag;
    if (this.#closed || tag?.value !== value) return;
    if (isCurrent) this.#contactAt = clock.now();
    const mayWait = isCurrent && clock.now() < tag.until && this.#isCertificateFresh();
    // Unless a report has postponed it, the next check-in is near anyway.
    if (!mayWait && !tag.isRenewed) return;
    tag.isRenewed = mayWait;
    this.#startIn(mayWait ? reportWaitMs * this.#stretch : this.#spreadMs());
  }

  get #stretch(): number {
    return this.#modules.stretch?.() ?? 1;
  }

  /** All workers of a large cluster learn of a new leader or a new host together. They use the further time that the leader gives them. */
  #spreadMs(): number {
    return (Math.random() * (this.#stretch - 1) * hostDownMs) / 2;
  }

  #isCertificateFresh(): boolean {
    try {
      return !this.#isDue();
    } catch (error) {
      ignoreOperatingError(error);
      return false;
    }
  }

  #startIn(ms: number): void {
    const { clock } = this.#modules;
    this.#timer?.cancel();
    this.#timer = clock.at(Instant(clock.now() + ms), () => this.start());
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /** A server says where the servers are. Ignored while in contact, so that a restored copy cannot take over a running cluster's workers. */
  async announced(servers: readonly string[]): Promise<void> {
    if (!this.#isOutOfContact) return;
    // The known servers stay on the list until a check-in confirms the new ones.
    await this.#setServers([...new Set([...servers, ...this.servers.slice(-knownServersMax)])]);
  }

  async #run(): Promise<void> {
    const { renewAlone } = this.#modules;
    let pauseMs = withJitter(this.#retryMs, Math.random());
    this.#retryMs = Math.min(this.#retryMs * 1.5, checkInMs);
    this.#tag = null;
    try {
      if (await this.#checkIn()) pauseMs = 0;
      else if (this.#joined) [pauseMs, this.#retryMs] = [checkInMs, retryFirstMs];
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      this.#joined = false;
      this.#problem = `no contact with the leader: ${error.message}`;
      if (this.#isOutOfContact && !this.#closed) this.#failures.warn({ error: this.problem }, "");
      if (renewAlone && !this.#closed) await this.#renewIfDue(renewAlone).catch(ignoreOperatingError);
    }
    if (!this.#closed) this.#startIn(pauseMs && pauseMs + this.#spreadMs());
  }

  /** True if it renewed the certificate, which the leader should learn at once. */
  async #checkIn(): Promise<boolean> {
    const { files, checkIn, renew, clusterState, clock } = this.#modules;
    const [state, sentAt] = [clusterState?.(), clock.now()];
    const certificate = files.certificate();
    const known = files.authorities();
    const { signer, issuer } = this.#signerOf(certificate, known);
    const renewReplicas = (authorities: readonly string[]): boolean =>
      this.#renewReplicas?.([certificate.serialNumber, ...authorities, ...this.servers].join()) ?? true;
    // The leader retires the previous CA once no host reports it.
    const previous = renewReplicas(known) ? undefined : known[1];
    const response = await checkIn({
      version: agentVersion,
      knownFormat: highestFormat,
      issuer: previous ? pinOf(previous) : issuer,
    });
    if (this.#closed) return false;
    this.#contactAt = clock.now();
    this.#joined = response.joined;
    await this.#setServers(response.servers);
    this.#modules.roleRequested?.(response.nextRole ?? null);
    const isRotated = signer !== response.authorities[0];
    if (isRotated || this.#isDue()) {
      await this.#renew(renew);
      return true;
    }
    if (known.join() !== response.authorities.join()) await files.writeAuthorities(response.authorities);
    renewReplicas(response.authorities);
    if (previous) return false;
    if (state !== undefined && response.joined && typeof response.intervalMs === "number")
      this.#quiet = { state, until: sentAt + Math.min(response.intervalMs, serverCheckInMs) };
    if (typeof response.tag === "string" && response.joined)
      this.#tag = {
        value: response.tag,
        until: sentAt + withJitter(workerCheckInMs, Math.random()),
        isRenewed: false,
      };
    return false;
  }

  #signerOf(certificate: X509Certificate, known: readonly string[]): Signer {
    const key = certificate.fingerprint256 + known.join();
    if (this.#signer?.key !== key) {
      const signer = known.find((each) => isSignedBy(certificate, new X509Certificate(each)));
      this.#signer = { key, signer, issuer: signer ? pinOf(signer) : "0".repeat(64) };
    }
    return this.#signer;
  }

  /** What the operator has to repair; a server renews an expired certificate by itself. */
  #certificateProblem(): string | null {
    const { files, clock } = this.#modules;
    try {
      const until = new Date(files.certificate().validTo);
      if (until.getTime() >= clock.wallMs() || this.#settings.role === "server") return null;
      return `this host's certificate expired at ${until.toISOString()}; run agent join with a new worker token`;
    } catch (error) {
      ignoreOperatingError(error);
      return messageOf(error);
    }
  }

  async #renewIfDue(sign: (publicKey: string) => Promise<Issued>): Promise<void> {
    if (this.#isDue()) await this.#renew(sign);
  }

  #isDue(): boolean {
    const { files, clock } = this.#modules;
    const { validFrom, validTo, serialNumber } = files.certificate();
    if (serialNumber === this.#renewed.serial && clock.now() < this.#renewed.at + renewalPauseMs)
      return false;
    return isRenewalDue({ from: Date.parse(validFrom), until: Date.parse(validTo) }, clock.wallMs());
  }

  async #renew(sign: (publicKey: string) => Promise<Issued>): Promise<void> {
    const { files, clock, logger } = this.#modules;
    const { privateKey, publicKey } = newKeyPair();
    const { certificate, authorities } = await sign(publicKey);
    await files.writeAuthorities(authorities);
    await files.writeIdentity(certificate, privateKey);
    const { serialNumber, validTo } = files.certificate();
    this.#renewed = { at: clock.now(), serial: serialNumber };
    logger.info({ until: new Date(validTo).toISOString() }, "renewed this host's certificate");
  }

  async #setServers(servers: readonly string[]): Promise<void> {
    if (servers.join() === this.servers.join()) return;
    this.#modules.serversChanged?.(servers, this.servers);
    this.#settings = { ...this.#settings, servers };
    this.#modules.logger.info({ servers }, "the list of servers changed");
    await this.#modules.files.writeSettings(this.#settings);
  }
}

function ignoreOperatingError(error: unknown): void {
  if (!(error instanceof AgentError)) throw error;
}
