/** What the proxies need from the certificate records. */
import { wildcardOver } from "./names.ts";
import {
  accountIn,
  certificateKeys,
  type Issued,
  isPrivate,
  nameRecordAt,
  nameRecordIn,
  type Records,
  type SecretName,
  type Stored,
  secretNames,
  type Upload,
  uploadsIn,
} from "./records.ts";

export { certificatesPrefix } from "./records.ts";

export interface ServedCertificate {
  /** The internal secret that holds the chain and then the key, in PEM format. A renewal changes only `version`. */
  readonly name: `.${string}`;
  readonly version: number;
  /** The route hosts, plain or wildcard, that it is presented for. Each has one certificate. */
  readonly hosts: readonly string[];
}

export type Choice =
  | { readonly kind: "upload"; readonly stored: Upload }
  | { readonly kind: "issued"; readonly stored: Issued; readonly host: string };

/** For each name, the upload that expires last. */
export type UploadIndex = ReadonlyMap<string, Upload>;

export function indexUploads(all: readonly Upload[]): UploadIndex {
  const uploads = all.filter(({ lost }) => !lost);
  uploads.sort((a, b) => a.notAfter - b.notAfter);
  return new Map(uploads.flatMap((upload) => upload.names.map((name) => [name, upload] as const)));
}

/** The uploads that match `host`, the exact match first. */
export function uploadsFor(uploads: UploadIndex, host: string): Upload[] {
  return [host, wildcardOver(host)].flatMap((name) => (name && uploads.get(name)) || []);
}

export function isExpired(stored: Stored & Pick<Upload, "expired">, wallMs: number): boolean {
  return stored.expired === true || stored.notAfter <= wallMs;
}

/** An upload, else the newer of the name's own certificate and a wildcard's. If all have expired, clients at least get a precise error. */
export function chooseCertificate(
  records: Records,
  uploads: UploadIndex,
  host: string,
  wallMs: number,
): Choice | undefined {
  const choices = uploadsFor(uploads, host).map((stored): Choice => ({ kind: "upload", stored }));
  const issued = [host, wildcardOver(host)].flatMap((name) => {
    const stored = name && nameRecordIn(records, name)?.issued;
    return stored ? [{ kind: "issued", stored, host: name } as const] : [];
  });
  const [own, wildcard] = issued.map(({ stored }) => stored);
  const isSuperseded =
    own && wildcard && isPrivate(own) === isPrivate(wildcard) && wildcard.obtainedAt > own.obtainedAt;
  choices.push(...(isSuperseded ? issued.reverse() : issued));
  return choices.find(({ stored }) => !isExpired(stored, wallMs)) ?? choices[0];
}

export function secretOf(choice: Choice): SecretName {
  return choice.kind === "upload"
    ? secretNames.upload(choice.stored.names[0]!)
    : secretNames.leaf(choice.host);
}

/** Sorted by name. The leader changes a record whenever time alone would change the result. */
export function servedCertificates(
  records: Records,
  hosts: Iterable<string>,
  wallMs: number,
): ServedCertificate[] {
  const uploads = indexUploads(uploadsIn(records));
  const served = new Map<SecretName, ServedCertificate & { hosts: string[] }>();
  for (const host of [...new Set(hosts)].sort()) {
    const choice = chooseCertificate(records, uploads, host, wallMs);
    if (!choice) continue;
    const name = secretOf(choice);
    if (!served.has(name)) served.set(name, { name, version: choice.stored.version, hosts: [] });
    served.get(name)!.hosts.push(host);
  }
  return [...served.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function thumbprintIn(records: Records): string | null {
  return accountIn(records)?.thumbprint ?? null;
}

/** True for the current and the previous version of a leaf certificate, and never for the key of the account, an order or the CA. */
export function isServedSecret(
  records: Records,
  { name, version }: { readonly name: string; readonly version: number },
): boolean {
  const stored = name.startsWith(secretNames.leaves)
    ? nameRecordAt(records, certificateKeys.names + name.slice(secretNames.leaves.length))?.issued
    : uploadsIn(records).find(({ names }) => secretNames.upload(String(names[0])) === name);
  return stored !== undefined && [stored.version, stored.previous ?? stored.version].includes(version);
}
