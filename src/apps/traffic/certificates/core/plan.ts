/** Decides the next task for one host name. */
import { hashOfUnitText } from "../../../../units/core/unit-file.ts";
import { defaultAcmeDirectory, type IngressSettings } from "../../../spec/model/ingress.ts";
import { wildcardOver } from "./names.ts";
import {
  accountIn,
  type Challenge,
  isPrivate,
  type NameRecord,
  nameRecordIn,
  privateOrigin,
  type Records,
} from "./records.ts";
import { nextOrderAt, plausible, successorTime } from "./schedule.ts";
import { type UploadIndex, uploadsFor } from "./served.ts";
import type { WantedNames } from "./wanted.ts";

export interface AcmeSettings extends IngressSettings {
  readonly directory: string;
  /** Of the settings that could make a failed attempt succeed. */
  readonly digest: string;
}

export function acmeSettingsOf(settings: IngressSettings): AcmeSettings {
  const { noAccessLog: _log, ignoreLabels: _labels, ...relevant } = settings;
  const digest = hashOfUnitText(JSON.stringify(relevant)).slice(0, 12);
  return { ...settings, directory: settings.acmeDirectory ?? defaultAcmeDirectory, digest };
}

export interface Facts {
  readonly records: Records;
  readonly wanted: Pick<WantedNames, "sourceOf">;
  readonly uploads: UploadIndex;
  readonly settings: AcmeSettings;
  readonly wallMs: number;
}

/** What only this leader knows of a name. The next leader finds it out again at no cost to the CA's limits. */
export interface Progress {
  /** The version whose secret is known to exist. */
  verified?: number | undefined;
  failedChecks?: number | undefined;
  checkAt?: number | undefined;
  /** The result of the last name check, and the period in which an order may rely on it. */
  passed?: { readonly challenge: Challenge; readonly from: number; readonly until: number } | undefined;
  renewalInfoAt?: number | undefined;
}

export type Task =
  | { readonly type: "wait"; readonly until: number }
  /** Replaces the record, or deletes it for null. */
  | { readonly type: "tidy"; readonly record: NameRecord | null }
  | { readonly type: "verify" | "sign" | "check" | "resume" | "renewal-info" }
  | { readonly type: "order"; readonly challenge: Challenge };

const never = Number.POSITIVE_INFINITY;

export function nextTask(host: string, progress: Readonly<Progress>, facts: Facts): Task {
  const { records, wanted, settings, wallMs } = facts;
  const record = nameRecordIn(records, host);
  const issued = record?.issued;
  if (issued && progress.verified !== issued.version) return { type: "verify" };
  const source = wanted.sourceOf(host);
  const origin = source === "private" ? privateOrigin : settings.directory;
  const neededAt = source ? coveredUntil(host, origin, facts) : never;
  if (neededAt > wallMs) return whileUnneeded(record, neededAt, wallMs);

  const isDue = !issued || record.forced || issued.origin !== origin || issued.renewAt <= wallMs;
  // A leader whose clock was ahead may have signed a certificate that is not valid yet.
  if (source === "private")
    return isDue || issued.notBefore > wallMs ? { type: "sign" } : { type: "wait", until: issued.renewAt };
  const pausedUntil = pauseEnd(record, facts);
  const retryAt = Math.max(
    pausedUntil,
    record?.settings === settings.digest ? plausible(record.retryAt, "backoff", wallMs) : 0,
  );
  if (record?.order?.url && record.order.directory === origin) return at(retryAt, wallMs, { type: "resume" });
  if (!isDue) {
    if (record.error) return { type: "tidy", record: { ...record, error: undefined } };
    const askAt = issued.renewalId ? Math.max(progress.renewalInfoAt ?? 0, pausedUntil) : never;
    return askAt <= wallMs
      ? { type: "renewal-info" }
      : { type: "wait", until: Math.min(askAt, issued.renewAt) };
  }
  const orderAt = Math.max(retryAt, nextOrderAt(accountIn(records), wallMs));
  const { passed, checkAt = 0 } = progress;
  return passed && passed.until > wallMs
    ? at(Math.max(orderAt, passed.from), wallMs, { type: "order", challenge: passed.challenge })
    : at(Math.max(orderAt, checkAt), wallMs, { type: "check" });
}

function at(time: number, wallMs: number, task: Task): Task {
  return time <= wallMs ? task : { type: "wait", until: time };
}

/** Until when the CA must not be asked about this name. */
export function pauseEnd(record: NameRecord | undefined, { records, settings, wallMs }: Facts): number {
  const all = accountIn(records)?.pause;
  const pauses = [record?.pause, (all?.settings ?? settings.digest) === settings.digest ? all : undefined];
  return Math.max(
    ...pauses.map((pause) =>
      pause?.directory === settings.directory ? plausible(pause.until, "pause", wallMs) : 0,
    ),
  );
}

/** Until when an upload or a wildcard makes a certificate for `host` unnecessary. */
function coveredUntil(host: string, origin: string, facts: Facts): number {
  const uploads = uploadsFor(facts.uploads, host).filter(({ expired }) => !expired);
  return Math.max(wildcardCoversUntil(host, origin, facts), ...uploads.map(successorTime));
}

function wildcardCoversUntil(host: string, origin: string, facts: Facts): number {
  const { records, wanted, settings, uploads } = facts;
  const name = wildcardOver(host);
  const own = nameRecordIn(records, host)?.issued;
  // The proxies would keep presenting the name's own certificate from the wrong kind of CA.
  if (!name || (own && isPrivate(own) !== isPrivate({ origin }))) return 0;
  const { issued, error } = nameRecordIn(records, name) ?? {};
  // If the wildcard's renewal fails, half of the remaining time is left to order a certificate for the name itself.
  if (issued?.origin === origin) return (issued.renewAt + issued.notAfter) / 2;
  const source = wanted.sourceOf(name);
  const isComing =
    source === wanted.sourceOf(host) && !error && (source === "private" || settings.dnsCommand);
  return isComing && !uploads.has(name) ? never : 0;
}

/** The certificate stays until it expires, and the backoff until it ends, in case the route returns. */
function whileUnneeded(record: NameRecord | undefined, neededAt: number, wallMs: number): Task {
  if (!record) return { type: "wait", until: neededAt };
  const { issued, error, forced, retryAt = 0, pause } = record;
  const keptUntil = Math.max(issued?.notAfter ?? 0, retryAt, pause?.until ?? 0);
  if (keptUntil <= wallMs) return { type: "tidy", record: null };
  const kept = issued && issued.notAfter > wallMs ? issued : undefined;
  if (error || forced || kept !== issued)
    return { type: "tidy", record: { ...record, issued: kept, error: undefined, forced: undefined } };
  return { type: "wait", until: Math.min(neededAt, issued?.notAfter ?? keptUntil) };
}
