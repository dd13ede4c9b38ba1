/** What the registry holds of certificates. Times are milliseconds since 1970. See docs/internals/format-certificates.md. */

import { recordIn } from "../../../../cluster/records/core/record.ts";
import type { StoredRecord } from "../../../../units/core/registry.ts";
import { hashOfUnitText } from "../../../../units/core/unit-file.ts";

export type Records = ReadonlyMap<string, StoredRecord>;
export type SecretName = `.${string}`;

export const certificatesPrefix = "certificates/";

export const certificateKeys = {
  account: `${certificatesPrefix}account`,
  ca: `${certificatesPrefix}ca`,
  uploads: `${certificatesPrefix}uploads`,
  names: `${certificatesPrefix}names/`,
  name: (host: string): string => `${certificatesPrefix}names/${idOf(host)}`,
} as const;

export const secretNames = {
  account: ".acme-account",
  ca: ".private-ca",
  leaves: ".certificate.",
  leaf: (host: string): SecretName => `.certificate.${idOf(host)}`,
  orderKey: (host: string): SecretName => `.order-key.${idOf(host)}`,
  upload: (name: string): SecretName => `.uploaded.${idOf(name)}`,
} as const;

/** Fit for a file name. Host names have no underscore, so no two get the same ID. */
function idOf(host: string): string {
  return (host.length <= 160 ? host : `${host.slice(0, 119)}_${hashOfUnitText(host)}`).replace("*", "_");
}

/** A certificate whose chain and key are in a secret. */
export interface Stored {
  readonly version: number;
  /** The version that it replaced, which hosts that lag may still request. */
  readonly previous?: number | undefined;
  readonly notBefore: number;
  readonly notAfter: number;
  readonly issuer: string;
}

export const privateOrigin = "private";

export interface Issued extends Stored {
  /** The URL of the ACME directory, or `private`. */
  readonly origin: string;
  readonly obtainedAt: number;
  readonly renewAt: number;
  /** Identifies the certificate to its CA (RFC 9773, section 4.1). */
  readonly renewalId?: string | undefined;
  /** The CA's suggested window, from which `renewAt` was drawn. */
  readonly window?: readonly [start: number, end: number];
}

export function isPrivate({ origin }: Pick<Issued, "origin">): boolean {
  return origin === privateOrigin;
}

export type Challenge = "http-01" | "dns-01";

export interface Order {
  readonly directory: string;
  readonly keyVersion: number;
  readonly challenge: Challenge;
  /** Null until the CA has responded. */
  readonly url: string | null;
}

export interface NameRecord {
  readonly format: 1;
  readonly host: string;
  readonly issued?: Issued | undefined;
  readonly order?: Order | undefined;
  /** The attempts since the last success. */
  readonly attempts?: number;
  /** The backoff. It ends early if the digest of the settings differs from `settings`. */
  readonly retryAt?: number | undefined;
  readonly settings?: string;
  /** The CA's Retry-After. */
  readonly pause?: Pause | undefined;
  readonly error?: string | undefined;
  /** `agent certificate renew` has asked for a new certificate. */
  readonly forced?: true | undefined;
}

export interface Pause {
  readonly directory: string;
  readonly until: number;
}

export interface AccountRecord {
  readonly format: 1;
  readonly version: number;
  readonly thumbprint: string;
  /** When the token bucket for new orders is full again. */
  readonly bucketFullAt?: number;
  /** No order starts or continues before its end. One with `settings` ends when their digest changes. */
  readonly pause?: (Pause & { readonly error: string; readonly settings?: string | undefined }) | undefined;
  /** The pauses since the last success. */
  readonly failures?: number | undefined;
}

export interface CaRecord {
  readonly format: 1;
  readonly version: number;
}

export interface Upload extends Stored {
  /** The first one identifies the upload. */
  readonly names: readonly string[];
  /** Set at `notAfter`, so that every host sees a change and chooses again. */
  readonly expired?: true | undefined;
  /** Its secret is gone. */
  readonly lost?: true;
}

/** A certificate needs these records, and a secret is written before each. That secret would stay behind if the record is refused. */
export function hasNewerRecord(records: Records, host: string): boolean {
  return [certificateKeys.name(host), certificateKeys.account, certificateKeys.ca].some(
    (key) => recordIn(records, key).isNewer,
  );
}

function read<Value extends { readonly format: 1 }>(records: Records, key: string): Value | undefined {
  const { value } = recordIn<Value>(records, key);
  return value?.format === 1 ? value : undefined;
}

function isStored(value: Stored | null): boolean {
  return Number.isSafeInteger(value?.version) && [value!.notBefore, value!.notAfter].every(Number.isFinite);
}

/** A damaged record counts as absent. */
export function nameRecordAt(records: Records, key: string): NameRecord | undefined {
  const record = read<NameRecord>(records, key);
  const isSound = typeof record?.host === "string" && (!record.issued || isStored(record.issued));
  return isSound ? record : undefined;
}

export function nameRecordIn(records: Records, host: string): NameRecord | undefined {
  return nameRecordAt(records, certificateKeys.name(host));
}

export function nameRecordsIn(records: Records): NameRecord[] {
  const keys = [...records.keys()].filter((key) => key.startsWith(certificateKeys.names));
  return keys.flatMap((key) => nameRecordAt(records, key) ?? []);
}

export function accountIn(records: Records): AccountRecord | undefined {
  const account = read<AccountRecord>(records, certificateKeys.account);
  return /^[\w-]{43}$/.test(String(account?.thumbprint)) ? account : undefined;
}

export function caIn(records: Records): CaRecord | undefined {
  return read<CaRecord>(records, certificateKeys.ca);
}

export function uploadsIn(records: Records): readonly Upload[] {
  const uploads = read<{ format: 1; uploads: Upload[] }>(records, certificateKeys.uploads)?.uploads;
  return Array.isArray(uploads) ? uploads.filter((each) => isStored(each) && Array.isArray(each.names)) : [];
}
