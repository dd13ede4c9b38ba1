/** Tells the views whether their data is current, and says at the top of every page why it is not. */
import type { ComponentChildren, JSX } from "preact";
import { useCallback, useMemo, useState } from "preact/hooks";
import { localTimeText } from "../../base/duration.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import { FreshnessContext, noLeaderText, type Outdated } from "../freshness.ts";
import { type Live, useNow } from "../live.ts";
import { ago, sentence, visible } from "../model/text.ts";
import { Notice } from "./layout.tsx";

interface Props {
  readonly status: Live<AgentStatus>;
  readonly children: ComponentChildren;
}

export function FreshnessFrame({ status: { data, at, error }, children }: Props): JSX.Element {
  const [reports, setReports] = useState<ReadonlyMap<symbol, Outdated>>(new Map());
  const report = useCallback((id: symbol, outdated: Outdated | null): void => {
    setReports((old) => {
      const next = new Map(old);
      if (outdated) next.set(id, outdated);
      else next.delete(id);
      return next;
    });
  }, []);
  const own = at !== undefined && error ? [{ at, error }] : [];
  const all = [...own, ...reports.values()];
  // A status that is itself outdated says nothing about the leader.
  const hasLeader = data?.cluster.leader !== null || error !== undefined;
  // Without a leader, the status is still current, and shows what the connected server knows by itself.
  const isOutdated = hasLeader && all.length > 0;
  const freshness = useMemo(() => ({ hasLeader, isOutdated, report }), [hasLeader, isOutdated]);
  const age = all.length > 0 && <Age at={Math.min(...all.map((each) => each.at))} />;
  return (
    <FreshnessContext.Provider value={freshness}>
      {!hasLeader && (
        <div class="banner">
          <Notice tone="bad" title={`${noLeaderText} It accepts no changes.`}>
            {visible(unreachableText(data!))} All states are unknown. {age}
          </Notice>
        </div>
      )}
      {isOutdated && (
        <div class="banner">
          <Notice
            tone="bad"
            title={
              all[0]!.error.isDisconnected ? "Disconnected. Trying to reconnect." : "This page is outdated."
            }
          >
            {age} {!all[0]!.error.isDisconnected && visible(sentence(all[0]!.error.message))}
          </Notice>
        </div>
      )}
      {children}
    </FreshnessContext.Provider>
  );
}

function Age({ at }: { at: number }): JSX.Element {
  return (
    <>
      The data is from {ago(at, useNow())}, at {localTimeText(at)}.
    </>
  );
}

function unreachableText({ self, members }: AgentStatus): string {
  const names = members.filter(({ reachable }) => reachable === false).map(({ name, id }) => name || id);
  return names.length > 0 ? `${self.name} cannot reach ${names.sort().join(", ")}.` : "";
}
