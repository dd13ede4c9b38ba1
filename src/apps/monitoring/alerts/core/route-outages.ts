/**
 * Turns what the proxies remember into outages. An outage is a stretch of time that is covered by parts of two kinds:
 *
 * - A *span* is a run of failed requests that a proxy has counted.
 * - A *gap* is the absence of a host that had requests for the route. No proxy can count those, so they are estimated from its usual rate,
 *   until the host is back or the other proxies get its requests.
 *
 * The result depends only on the stored record and the hosts' reports, so any leader continues an outage. It is recorded once, because the
 * write that records it also advances the route's `recordedUntil`.
 */
import { roundedDurationText } from "../../../../base/duration.ts";
import type { FailureSpan, RouteHistory } from "../../../../units/core/route-history.ts";
import { clipped } from "../../../rollout/timeline/core/entries.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { OutageView } from "./views.ts";

/** Of two causes, the one with the higher rank says more. */
export interface Cause {
  readonly rank: number;
  readonly text: string;
}

/** A service that was stopped on purpose has no outage. */
export const causeRanks = { problem: 1, rollout: 2, host: 3, stopped: 4 } as const;

interface Span extends FailureSpan {
  readonly machine: string;
}

interface Gap {
  readonly route: string;
  readonly machine: string;
  readonly host: string;
  readonly cause: Cause;
  readonly startedAt: number;
  readonly endedAt: number | null;
  /** Requests per second before the gap: of this host, and of all others. */
  readonly rate: number;
  readonly othersRate: number;
  /** Since when the other proxies have had its requests. */
  readonly takenOverAt: number | null;
}

export interface OutageRecord {
  /** By machine, the usual rates of a leader's own routes. Its successor has no report of it. */
  readonly rates: Readonly<Record<string, readonly (readonly [route: string, rate: number])[]>>;
  /** The parts and causes of the outages that have not been recorded yet. */
  readonly spans: readonly Span[];
  readonly gaps: readonly Gap[];
  readonly causes: readonly (Cause & { readonly route: string })[];
  readonly recordedUntil: readonly (readonly [route: string, time: number])[];
}

export const noOutages: OutageRecord = { rates: {}, spans: [], gaps: [], causes: [], recordedUntil: [] };

export interface ProxyHost {
  readonly machine: string;
  readonly name: string;
  /** `silent`: it does not report, but its proxy may serve. `dead`: it does not respond on the network either. */
  readonly state: "reporting" | "silent" | "dead";
  /** When it began to report, or fell silent. */
  readonly since: number;
  /** From its last report to this leader. */
  readonly history: RouteHistory | undefined;
  /** For the time in which it does not report. */
  readonly cause: Cause;
}

export interface OutageFacts {
  readonly wallMs: number;
  /** The leader's own machine. */
  readonly self: string;
  readonly hosts: readonly ProxyHost[];
  /** A host that reports has the ingress address, which the clients follow. */
  readonly isAddressServed?: boolean;
  /** By route ID. */
  readonly services: ReadonlyMap<string, string>;
  readonly causeOf: (
    service: string,
    period: { readonly startedAt: number; readonly endedAt: number },
  ) => Cause | null;
}

export interface OutageStep {
  readonly record: OutageRecord;
  readonly ongoing: readonly OutageView[];
  readonly ended: readonly OutageView[];
}

/** Parts that are closer than this belong to one outage, so an outage is recorded this long after its end. */
const pauseMs = 15_000;
const failuresMin = 3;
/** An application's own errors are an outage only if they last, because one broken URL is none. */
const serverErrorsMsMin = 20_000;
/** Longer than the burst of held requests after a failover shows in a recent rate, and by how much that rate lags. */
const takeoverMs = { lasts: 15_000, lag: 7500 } as const;
/** Below this rate, the recent one is mostly zero. The usual one shows half of a change after the lag. */
const quiet = { rate: 0.5, lagMs: 150_000 } as const;
/** The usual time that the ingress address takes to move. A leader may first look at a lost host well after that. */
const addressMoveMs = 4000;
/** The last report of a host that has been silent for longer has been dealt with. */
const newGapMsMax = 10 * 60_000;
/** Longer than the hosts keep their spans. */
const dayMs = 86_400_000;
const partsMax = 300;
/** Each is an operation of one transaction. The others follow with the next. */
const endedMax = 100;
const rateChange = { share: 0.15, min: 0.05 } as const;

export function advance(stored: OutageRecord, facts: OutageFacts): OutageStep {
  const { wallMs, services } = facts;
  const recordedUntil = new Map(stored.recordedUntil.filter(([, time]) => wallMs - time < dayMs));
  // The leader keeps the last report of a lost host for longer than `recordedUntil`.
  const isUnrecorded = ({ route, endedAt }: Span | Gap): boolean =>
    services.has(route) && (endedAt ?? wallMs) > (recordedUntil.get(route) ?? wallMs - dayMs);
  const gaps = [...stored.gaps.map((gap) => followed(gap, facts)), ...newGaps(stored, facts)];
  const parts = [...spansOf(stored, facts), ...gaps]
    .filter(isUnrecorded)
    .map((part) => ({ ...part, startedAt: Math.max(part.startedAt, recordedUntil.get(part.route) ?? 0) }));
  const ongoing: OutageView[] = [];
  const ended: OutageView[] = [];
  const kept: (Span | Gap)[] = [];
  const causes: OutageRecord["causes"][number][] = [];
  for (const group of groupsOf(parts, wallMs)) {
    const { route } = group;
    const service = services.get(route)!;
    const isOver = !group.parts.some(isOpen) && wallMs - group.endedAt >= pauseMs && ended.length < endedMax;
    const cause = causeOf(group, service, stored, facts);
    const outage = outageOf(group, cause, { service, isOver });
    if (outage && cause.rank !== causeRanks.stopped) (isOver ? ended : ongoing).push(outage);
    // A gap that was too short must not be found again either.
    const isRemembered = outage !== null || group.parts.some(isGap);
    if (!isRemembered) continue;
    if (isOver) recordedUntil.set(route, group.endedAt);
    else {
      kept.push(...group.parts);
      causes.push({ ...cause, route });
    }
  }
  const record = {
    rates: ratesOf(stored, facts),
    spans: kept.flatMap((part) => (isGap(part) ? [] : part)).slice(0, partsMax),
    gaps: kept.filter(isGap).slice(0, partsMax),
    causes: causes.slice(0, partsMax),
    recordedUntil: [...recordedUntil],
  };
  return { record, ongoing, ended };
}

/** False if the records differ only in counts, which the hosts report again. */
export function needsSaving(before: OutageRecord, after: OutageRecord): boolean {
  const outline = ({ rates, spans, gaps, causes, recordedUntil }: OutageRecord): string =>
    JSON.stringify([
      Object.entries(rates).map(([machine, own]) => [machine, own.map(([route]) => route).sort()]),
      spans.map(({ machine, route, startedAt }) => [machine, route, startedAt]),
      gaps,
      causes.map(({ route, rank }) => [route, rank]),
      recordedUntil,
    ]);
  return outline(before) !== outline(after);
}

function isGap(part: Span | Gap): part is Gap {
  return "rate" in part;
}

function isOpen(part: Span | Gap): boolean {
  return isGap(part) ? part.endedAt === null : !part.isOver;
}

/** A stored span ends where it was, unless its host reports more of it. */
function spansOf(stored: OutageRecord, { hosts, wallMs }: OutageFacts): Span[] {
  const reported = hosts.flatMap(({ machine, state, history }) =>
    (history?.spans ?? []).map((span) => ({
      ...span,
      machine,
      isOver: span.isOver || state !== "reporting",
    })),
  );
  const isReported = (span: Span): boolean =>
    reported.some(
      ({ machine, route, startedAt, endedAt }) =>
        machine === span.machine &&
        route === span.route &&
        startedAt <= span.startedAt &&
        endedAt >= span.endedAt,
    );
  const earlier = stored.spans.filter((span) => !isReported(span)).map((span) => ({ ...span, isOver: true }));
  // A host whose clock is far ahead must not hide later outages.
  return [...earlier, ...reported].filter(({ endedAt }) => endedAt < wallMs + pauseMs);
}

function newGaps(stored: OutageRecord, facts: OutageFacts): Gap[] {
  const recordedUntil = new Map(stored.recordedUntil);
  return facts.hosts
    .filter(({ state, since }) => state === "dead" && facts.wallMs - since < newGapMsMax)
    .flatMap(({ machine, name, since, history, cause }) => {
      const isKnown = (route: string): boolean =>
        since <= (recordedUntil.get(route) ?? 0) ||
        stored.gaps.some(
          (gap) => gap.machine === machine && gap.route === route && (gap.endedAt ?? since) >= since,
        );
      const rates =
        history?.rates.map(({ route, usual }) => [route, usual] as const) ?? stored.rates[machine] ?? [];
      return rates
        .filter(([route]) => !isKnown(route))
        .map(([route, rate]) => ({
          route,
          machine,
          host: name,
          cause,
          startedAt: Math.floor(since),
          endedAt: facts.isAddressServed ? Math.floor(Math.min(facts.wallMs, since + addressMoveMs)) : null,
          rate,
          othersRate: totalRate(route, "usual", facts),
          takenOverAt: null,
        }));
    });
}

function followed(gap: Gap, facts: OutageFacts): Gap {
  if (gap.endedAt !== null) return gap;
  const wallMs = Math.floor(facts.wallMs);
  const host = facts.hosts.find(({ machine }) => machine === gap.machine);
  const until = (time: number): Gap => ({ ...gap, endedAt: Math.max(gap.startedAt + 1, Math.floor(time)) });
  if (!host || wallMs - gap.startedAt > dayMs) return until(wallMs);
  if (host.state === "reporting") return until(gap.takenOverAt ?? host.since);
  if (facts.isAddressServed) return until(wallMs);
  const isTakenOver = (window: "usual" | "recent"): boolean =>
    totalRate(gap.route, window, facts) >= gap.othersRate + gap.rate / 2;
  const quietSince = wallMs - quiet.lagMs;
  if (gap.rate < quiet.rate && quietSince > gap.startedAt && isTakenOver("usual")) return until(quietSince);
  if (!isTakenOver("recent")) return { ...gap, takenOverAt: null };
  const takenOverAt = gap.takenOverAt ?? wallMs - takeoverMs.lag;
  return wallMs - takenOverAt >= takeoverMs.lag + takeoverMs.lasts
    ? until(takenOverAt)
    : { ...gap, takenOverAt };
}

function totalRate(route: string, window: "usual" | "recent", { hosts }: OutageFacts): number {
  return hosts
    .flatMap(({ state, history }) => (state === "reporting" ? (history?.rates ?? []) : []))
    .reduce((total, rate) => total + (rate.route === route ? rate[window] : 0), 0);
}

/** The rates of an earlier leader stay until it is known to be alive or dead. The own ones change only if that is worth a write. */
function ratesOf({ rates }: OutageRecord, { hosts, self }: OutageFacts): OutageRecord["rates"] {
  const undecided = hosts.filter(({ machine, state }) => state === "silent" && rates[machine]);
  const result = Object.fromEntries(undecided.map(({ machine }) => [machine, rates[machine]!]));
  // No other leader could follow.
  if (hosts.length < 2) return result;
  const before = new Map(rates[self]);
  const own = (hosts.find(({ machine }) => machine === self)?.history?.rates ?? []).flatMap(
    ({ route, usual }) => {
      const known = before.get(route) ?? 0;
      const rate =
        Math.abs(usual - known) > Math.max(rateChange.min, known * rateChange.share) ? usual : known;
      return rate > 0 ? [[route, rate] as const] : [];
    },
  );
  return own.length > 0 ? { ...result, [self]: own.sort(([a], [b]) => (a < b ? -1 : 1)) } : result;
}

interface Group {
  readonly route: string;
  readonly parts: (Span | Gap)[];
  readonly startedAt: number;
  endedAt: number;
}

/** Of each route the oldest first. An open part reaches every later one. */
function groupsOf(parts: readonly (Span | Gap)[], wallMs: number): Group[] {
  return [...Map.groupBy(parts, ({ route }) => route)].flatMap(([route, own]) => {
    const groups: Group[] = [];
    for (const part of own.toSorted((a, b) => a.startedAt - b.startedAt)) {
      const last = groups.at(-1);
      const endedAt = part.endedAt ?? Math.floor(wallMs);
      if (last && (last.parts.some(isOpen) || part.startedAt - last.endedAt < pauseMs)) {
        last.parts.push(part);
        last.endedAt = Math.max(last.endedAt, endedAt);
      } else groups.push({ route, parts: [part], startedAt: part.startedAt, endedAt });
    }
    return groups;
  });
}

function causeOf(group: Group, service: string, stored: OutageRecord, facts: OutageFacts): Cause {
  const isUnavailable = 2 * total(group, "unavailable") >= total(group, "failures");
  const symptom = `${service} ${isUnavailable ? "did not respond" : "responded with server errors"}`;
  const candidates = [
    ...stored.causes.filter(({ route }) => route === group.route),
    ...group.parts.filter(isGap).map(({ cause }) => cause),
    facts.causeOf(service, group) ?? { rank: 0, text: symptom },
  ];
  const { rank, text } = candidates.reduce((best, each) => (each.rank > best.rank ? each : best));
  return { rank, text };
}

function total({ parts }: Group, field: "requests" | "failures" | "unavailable" | "repeats"): number {
  return parts.reduce((sum, part) => sum + (isGap(part) ? 0 : part[field]), 0);
}

/** Null if too little has failed. */
function outageOf(
  group: Group,
  cause: Cause,
  { service, isOver }: { readonly service: string; readonly isOver: boolean },
): OutageView | null {
  const { route, startedAt, endedAt } = group;
  const gaps = group.parts.filter(isGap);
  const estimate = (gap: Gap): number => (gap.rate * ((gap.endedAt ?? endedAt) - gap.startedAt)) / 1000;
  const estimatedRequests = Math.round(gaps.reduce((sum, gap) => sum + estimate(gap), 0));
  if (estimatedRequests < failuresMin && !hasFailed(group)) return null;
  const durationMs = endedAt - startedAt;
  const failedRequests = total(group, "failures") + estimatedRequests;
  const hosts = [...new Set(gaps.map(({ host }) => host))].join(", ");
  const spanMs = Math.max(0, ...group.parts.map((part) => (isGap(part) ? 0 : part.endedAt - part.startedAt)));
  const isPartial = gaps.some(({ othersRate }) => othersRate > 0) && 2 * spanMs < durationMs;
  const verb = group.parts.some(isOpen) ? "has been failing" : "failed";
  const share = estimatedRequests < failedRequests ? `${estimatedRequests} of them ` : "";
  const count =
    estimatedRequests > 0
      ? `about ${failedRequests} requests failed, ${share}an estimate of what ${hosts} would have served`
      : `${failedRequests} requests failed`;
  const length = `${roundedDurationText(durationMs)}${isPartial ? ` for the clients of ${hosts}` : ""}`;
  return {
    route,
    startedAt,
    durationMs,
    failedRequests,
    estimatedRequests,
    cause: cause.text,
    project: projectOf(service),
    message: clipped(`${route} ${verb} for ${length}; ${cause.text}; ${count}`),
    isOver,
  };
}

/** While other requests succeed, a client that repeats a broken URL counts once. */
function hasFailed(group: Group): boolean {
  const requests = total(group, "requests");
  const failures = total(group, "failures");
  const unavailable = total(group, "unavailable");
  if (unavailable >= failuresMin && 4 * unavailable >= requests) return true;
  const successes = requests - failures;
  const counted = failures - (10 * successes > requests ? total(group, "repeats") : 0);
  return counted >= Math.max(failuresMin, successes) && group.endedAt - group.startedAt >= serverErrorsMsMin;
}
