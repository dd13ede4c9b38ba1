/** Whether the page's data is current. Every poll reports here, so that no view has to remember to check. */
import { createContext } from "preact";
import { useContext, useEffect } from "preact/hooks";
import type { ApiError } from "./api.ts";

/** Data that is still shown although it could not be loaded again. */
export interface Outdated {
  /** When it was loaded. */
  readonly at: number;
  readonly error: ApiError;
}

export interface Freshness {
  /** False while the connected server reports that there is none. */
  readonly hasLeader: boolean;
  readonly isOutdated: boolean;
  /** Null withdraws the report. */
  report(id: symbol, outdated: Outdated | null): void;
}

export const FreshnessContext = createContext<Freshness>({ hasLeader: true, isOutdated: false, report() {} });

export const noLeaderText = "The cluster has no leader.";

export function useHasLeader(): boolean {
  return useContext(FreshnessContext).hasLeader;
}

/** True if the states on the page may no longer hold. */
export function useIsUncertain(): boolean {
  const { hasLeader, isOutdated } = useContext(FreshnessContext);
  return !hasLeader || isOutdated;
}

export function useOutdatedReport(at: number | undefined, error: ApiError | undefined): void {
  const { report } = useContext(FreshnessContext);
  useEffect(() => {
    if (at === undefined || error === undefined || error.status === 404) return;
    const id = Symbol();
    report(id, { at, error });
    return () => report(id, null);
  }, [at, error?.message]);
}
