/** Hooks that keep data current. They pause while the tab is hidden. */
import { useEffect, useRef, useState } from "preact/hooks";
import type { Api } from "../agent/routes.ts";
import { ApiError, asApiError, type CallArguments, call, type Key } from "./api.ts";
import { noLeaderText, useHasLeader, useOutdatedReport } from "./freshness.ts";

export interface Live<Data> {
  /** The last result, which an error does not remove. */
  readonly data?: Data | undefined;
  /** When `data` was loaded. */
  readonly at?: number | undefined;
  readonly error?: ApiError | undefined;
}

interface PollOptions {
  /** The connected server responds by itself. Any other request would wait for a leader, and hold one of the browser's six connections. */
  readonly isLocal?: boolean;
}

const noLeader = new ApiError(noLeaderText, 503);
const slowResponse = new ApiError("The server responds slowly.", 504);
/** Data counts as outdated once its update is this late. */
const lateMs = 6000;
/** After a pause of the tab, it is late at once. This keeps the notice from flashing. */
const lateMsMin = 1000;

const requestMsMax = 15_000;
/** A large cluster is polled less often, so that the page takes at most about this share of a server's time. */
const loadShare = 0.1;
const pauseMsMax = 10_000;
const retryMs = 2000;
const refreshEvent = "argosy-refresh";

/** Makes everything on the page load again now. */
export function refreshAll(): void {
  dispatchEvent(new Event(refreshEvent));
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Loads now and every `periodMs`. A new `key` starts over; null loads nothing. */
export function usePoll<Data>(
  key: string | null,
  periodMs: number,
  load: (signal: AbortSignal, previous: Data | undefined) => Promise<Data>,
  { isLocal = false }: PollOptions = {},
): Live<Data> {
  const isBlocked = !useHasLeader() && !isLocal && key !== null;
  const [state, setState] = useState<Live<Data> & { key: string | null }>({ key });
  const latest = useRef(load);
  latest.current = load;
  const known: Live<Data> = state.key === key ? state : {};
  useEffect(() => {
    if (key === null) return;
    if (isBlocked) return setState({ ...known, key, error: noLeader });
    const ended = new AbortController();
    const { signal } = ended;
    let wake = Promise.withResolvers<void>();
    addEventListener(refreshEvent, () => wake.resolve(), { signal });
    document.addEventListener("visibilitychange", () => wake.resolve(), { signal });
    void (async () => {
      let { data, at, error } = known;
      let pauseMs = periodMs;
      // A request that asks every host is slow for as long as one is down.
      let tookMs = 0;
      while (!signal.aborted) {
        wake = Promise.withResolvers();
        const start = performance.now();
        const markLate = (): void => {
          if (!signal.aborted && at !== undefined) setState({ key, data, at, error: error ?? slowResponse });
        };
        const late = setTimeout(
          markLate,
          Math.max(lateMsMin, (at ?? 0) + pauseMs + tookMs + lateMs - Date.now()),
        );
        try {
          data = await latest.current(AbortSignal.any([signal, AbortSignal.timeout(requestMsMax)]), data);
          at = Date.now();
          error = undefined;
        } catch (thrown) {
          error = asApiError(thrown);
        }
        clearTimeout(late);
        if (signal.aborted) return;
        setState({ key, data, at, error });
        tookMs = performance.now() - start;
        pauseMs = error ? Math.min(periodMs, retryMs) : pauseAfter(tookMs, periodMs);
        await Promise.race([wake.promise, sleep(pauseMs)]);
        if (document.hidden) await wake.promise;
      }
    })();
    return () => ended.abort();
  }, [key, periodMs, isBlocked]);
  useOutdatedReport(known.at, known.error);
  return known;
}

/** The time until a load that took `tookMs` is repeated. */
export function pauseAfter(tookMs: number, periodMs: number): number {
  return Math.max(periodMs, Math.min(pauseMsMax, tookMs / loadShare));
}

/** Polls one route. Another input starts over; a null route loads nothing. */
export function useRoute<K extends Key>(
  route: K | null,
  periodMs: number,
  ...[input]: CallArguments<K>
): Live<Api[K]["response"]> {
  const load = (signal: AbortSignal) => call(route!, ...([{ ...input, signal }] as CallArguments<K>));
  return usePoll(route && JSON.stringify([route, input]), periodMs, load);
}

/** Runs `follow` again whenever its stream ends. It calls `connected` once it receives data. Returns the current problem. */
export function useStream(
  key: string,
  follow: (signal: AbortSignal, connected: () => void) => Promise<void>,
): ApiError | null {
  const [error, setError] = useState<ApiError | null>(null);
  const latest = useRef(follow);
  latest.current = follow;
  // A browser has six connections per server for all its tabs, so a hidden tab must not hold one.
  const [isHidden, setHidden] = useState(document.hidden);
  useEffect(() => {
    const update = (): void => setHidden(document.hidden);
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  useEffect(() => {
    if (isHidden) return;
    const ended = new AbortController();
    const { signal } = ended;
    setError(null);
    void (async () => {
      while (!signal.aborted) {
        const problem = await latest
          .current(signal, () => setError(null))
          .then(() => new ApiError("The stream ended.", 0), asApiError);
        if (!signal.aborted) setError(problem);
        await sleep(retryMs);
      }
    })();
    return () => ended.abort();
  }, [key, isHidden]);
  return error;
}

/** The time in milliseconds since 1970, updated every second. */
export function useNow(): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}
