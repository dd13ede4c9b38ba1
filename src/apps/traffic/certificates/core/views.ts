/** Certificates as the API and the commands show them. Times are milliseconds since 1970. */
import { ingressSettingsIn } from "../../../spec/model/ingress.ts";
import { isPrivateName, wildcardOver } from "./names.ts";
import {
  accountIn,
  isPrivate,
  nameRecordIn,
  nameRecordsIn,
  type Records,
  secretNames,
  type Upload,
  uploadsIn,
} from "./records.ts";
import { chooseCertificate, indexUploads, isExpired, secretOf } from "./served.ts";

export const certificateSources = ["acme", "private", "uploaded"] as const;

/** `pending` and `failed`: there is no certificate yet. `unused`: no route is served with it, and it is not renewed. */
export const certificateStates = ["pending", "failed", "valid", "expired", "unused"] as const;

export interface CertificateView {
  /** The first one identifies the certificate in commands. */
  readonly names: readonly string[];
  readonly source: (typeof certificateSources)[number];
  readonly state: (typeof certificateStates)[number];
  readonly issuer: string | null;
  readonly expiresAt: number | null;
  /** Null if it will not be renewed. */
  readonly renewAt: number | null;
  /** After an error. Null if the leader tries again within a minute. */
  readonly retryAt: number | null;
  /** Why the last attempt failed, and what to do. A valid certificate has one while its renewal fails. */
  readonly error: string | null;
}

const unreadableSettings =
  "the ingress settings are damaged or from a later release, so no certificate is ordered; upgrade all servers or run agent ingress set --reset";

/** One view for each certificate that is stored or that `hosts` still need, sorted by name. */
export function certificateViews(
  records: Records,
  hosts: Iterable<string>,
  wallMs: number,
): CertificateView[] {
  const uploads = indexUploads(uploadsIn(records));
  const used = new Set<string>();
  const names = new Set(nameRecordsIn(records).flatMap(({ host, issued }) => (issued ? [host] : [])));
  const routed = new Set(hosts);
  for (const host of routed) {
    const choice = chooseCertificate(records, uploads, host, wallMs);
    if (choice) used.add(secretOf(choice));
    if (choice && !isExpired(choice.stored, wallMs) && !nameRecordIn(records, host)?.error) continue;
    names.add(host);
    used.add(secretNames.leaf(host));
  }
  const isStopped = ingressSettingsIn(records) === null;
  return [
    ...uploadsIn(records).map((each) =>
      uploadView(each, used.has(secretNames.upload(each.names[0]!)), wallMs),
    ),
    ...[...names].map((host) =>
      nameView(records, host, { isUsed: used.has(secretNames.leaf(host)), isStopped, wallMs }),
    ),
  ].sort((a, b) => (a.names[0]! < b.names[0]! ? -1 : a.names[0] === b.names[0] ? 0 : 1));
}

/** The certificate that is presented for a route's host, or the state of the attempts to get one. */
export function certificateOfHost(records: Records, host: string, wallMs: number): CertificateView {
  const wildcard = wildcardOver(host) ?? host;
  const matching = uploadsIn(records).filter(({ names }) => names.includes(host) || names.includes(wildcard));
  const choice = chooseCertificate(records, indexUploads(matching), host, wallMs);
  if (choice?.kind === "upload") return uploadView(choice.stored, true, wallMs);
  const isStopped = !choice && ingressSettingsIn(records) === null;
  return nameView(records, choice?.host ?? host, { isUsed: true, isStopped, wallMs });
}

export function uploadView(upload: Upload, isUsed: boolean, wallMs: number): CertificateView {
  const { names, issuer, notAfter, lost } = upload;
  const state = lost ? "failed" : isExpired(upload, wallMs) ? "expired" : isUsed ? "valid" : "unused";
  const advice = "run agent certificate upload FILE, or agent certificate remove";
  const error = lost
    ? `the key of the uploaded certificate was deleted with the cluster's secrets; ${advice}`
    : state === "expired" && isUsed
      ? `the uploaded certificate has expired; ${advice}`
      : null;
  return {
    names,
    source: "uploaded",
    state,
    issuer,
    expiresAt: notAfter,
    renewAt: null,
    retryAt: null,
    error,
  };
}

function nameView(
  records: Records,
  host: string,
  { isUsed, isStopped, wallMs }: { isUsed: boolean; isStopped: boolean; wallMs: number },
): CertificateView {
  const record = nameRecordIn(records, host);
  const issued = record?.issued;
  const source = (issued ? isPrivate(issued) : isPrivateName(host)) ? "private" : "acme";
  const paused = source === "acme" ? accountIn(records)?.pause : undefined;
  const isDue = !issued || issued.renewAt <= wallMs || record?.forced || issued.origin !== paused?.directory;
  const pause = isDue ? paused : undefined;
  const problem = isStopped ? unreadableSettings : (pause?.error ?? record?.error ?? null);
  const error = isUsed ? problem : null;
  const retryAt = Math.max(record?.retryAt ?? 0, record?.pause?.until ?? 0, pause?.until ?? 0);
  const missing = error ? "failed" : "pending";
  return {
    names: [host],
    source,
    state: !issued ? missing : isExpired(issued, wallMs) ? "expired" : isUsed ? "valid" : "unused",
    issuer: issued?.issuer ?? null,
    expiresAt: issued?.notAfter ?? null,
    renewAt: issued && isUsed ? issued.renewAt : null,
    retryAt: error && retryAt > wallMs ? retryAt : null,
    error,
  };
}
