/** The cryptography and the network, which the simulator replaces with a model. Keys and certificates are in PEM format. */
import type { Clock, Logger } from "../../../../base/ports.ts";
import type { Secrets } from "../../../replicas/secrets/shell/store.ts";
import type { NameProblem } from "../core/name-check.ts";
import type { AcmeSettings } from "../core/plan.ts";
import type { Challenge } from "../core/records.ts";

/** A certificate that has been validated. */
export interface Leaf {
  /** The chain and then the key. */
  readonly pem: string;
  readonly names: readonly string[];
  readonly notBefore: number;
  readonly notAfter: number;
  readonly issuer: string;
  readonly renewalId?: string | undefined;
}

export interface Pki {
  newKey(): string;
  /** RFC 7638. */
  thumbprintOf(key: string): Promise<string>;
  /** The certificate and then the key. */
  newCa(wallMs: number): string;
  signerOf(ca: string): (host: string, wallMs: number) => Leaf;
  /** Finds the key and its chain in `text`. Returns what is wrong if they are unfit to be served. */
  readLeaf(text: string, wallMs: number): Leaf | LeafProblem;
  /** Uniform in [0, 1). */
  fraction(): number;
}

export interface LeafProblem {
  readonly problem: string;
  readonly isEarly?: true;
}

export interface AcmeOptions {
  readonly settings: AcmeSettings;
  readonly accountKey: string;
  /** Reads the value of `eabSecret`. */
  readonly eabKey: () => Promise<string>;
  readonly signal: AbortSignal;
}

export interface DnsRecords {
  /** Resolves when the TXT record is visible. */
  present(name: string, value: string): Promise<void>;
  /** Never rejects. */
  cleanUp(name: string, value: string): Promise<void>;
}

export interface OrderRequest {
  readonly url: string;
  readonly host: string;
  readonly key: string;
  readonly challenge: Challenge;
  readonly dns: DnsRecords;
}

export interface RenewalInfo {
  readonly window: readonly [start: number, end: number];
  readonly retryAfterMs?: number | undefined;
}

/** One account at one CA. Methods reject with IssueError. */
export interface Acme {
  /** Finds the account of the key, or creates it. */
  register(): Promise<void>;
  /** Returns the order's URL. */
  newOrder(host: string, replaces: string | undefined): Promise<string>;
  /** Takes the order from any state to its end, and returns the chain. */
  complete(order: OrderRequest): Promise<string>;
  /** Null if the CA does not offer it. */
  renewalInfo(renewalId: string): Promise<RenewalInfo | null>;
}

export interface CertificatePorts {
  readonly pki: Pki;
  openAcme(options: AcmeOptions): Acme;
  checkName(host: string, thumbprint: string): Promise<NameProblem | null>;
  openDns(command: string, environment: () => Promise<string>, signal: AbortSignal): DnsRecords;
}

export interface CertificateModules extends CertificatePorts {
  readonly secrets: Pick<
    Secrets,
    "writeInternal" | "readInternal" | "has" | "prune" | "read" | "currentVersions"
  >;
  readonly clock: Clock;
  readonly logger: Logger;
}
