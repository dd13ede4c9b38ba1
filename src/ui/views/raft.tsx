/** The replicated store: its raft members, its alarms, and the requests to the connected server. */
import type { JSX } from "preact";
import { call } from "../api.ts";
import type { Cluster } from "../cluster.ts";
import { Badge, Card, Empty, Facts, Loaded, Notice, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { usePoll } from "../live.ts";
import { type RequestCounts, ratesOf, requestCounts } from "../model/metrics.ts";
import { stateOf } from "../model/states.ts";
import { count, sentence, visible } from "../model/text.ts";

const ratePoints = 60;

export function Raft({ status }: Cluster): JSX.Element {
  const alarms = status.problems.filter((text) => text.includes("alarm:"));
  const leader = status.members.find((member) => member.leader);
  return (
    <Page title="Raft">
      {alarms.map((text) => (
        <Notice key={text} tone="bad" title={sentence(text)} />
      ))}
      <Facts
        facts={[
          ["Leader", leader ? visible(leader.name) : "none"],
          ["Term", count(status.cluster.term)],
          ["Raft index", count(status.cluster.raftIndex)],
          ["Revision", count(status.cluster.revision)],
          ["Store alarms", alarms.length || "none"],
        ]}
      />
      <div class="columns">
        <Card title="Members">
          <Table
            label="members"
            rows={status.members}
            keyOf={({ id }) => id}
            empty={<Empty title="No members are known" />}
            columns={[
              { title: "Name", cell: ({ name, id }) => <strong>{visible(name) || id}</strong> },
              {
                title: "Status",
                cell: ({ reachable }) => (
                  <Badge {...stateOf(reachable === null ? "unknown" : reachable ? "up" : "down")} isLocal />
                ),
              },
              {
                title: "Role",
                cell: ({ leader, isLearner }) => (leader ? "leader" : isLearner ? "learner" : "follower"),
              },
              {
                title: "Address",
                cell: ({ clientURLs }) => (
                  <span class="mono">{visible(clientURLs[0]?.replace(/^\w+:\/\//, "") ?? "")}</span>
                ),
              },
            ]}
          />
        </Card>
        <Rates server={status.self.name} />
      </div>
    </Page>
  );
}

function Rates({ server }: { server: string }): JSX.Element {
  const live = usePoll<RequestCounts[]>(
    "rates",
    2000,
    async (signal, previous = []) => {
      const text = await call("GET /metrics", { signal });
      return [...previous.slice(-ratePoints), requestCounts(text, performance.now())];
    },
    { isLocal: true },
  );
  return (
    <Card title="Requests per second" actions={<span class="muted">v3 API of {visible(server)}</span>}>
      <Loaded live={live}>
        {(counts) => (
          <div class="rates">
            {(["reads", "writes", "errors"] as const).map((kind) => (
              <Rate key={kind} kind={kind} rates={ratesOf(counts, kind)} />
            ))}
          </div>
        )}
      </Loaded>
    </Card>
  );
}

function Rate({ kind, rates }: { kind: string; rates: readonly number[] }): JSX.Element {
  const peak = Math.max(1, ...rates);
  const values = rates.length > 1 ? rates : [rates[0] ?? 0, rates[0] ?? 0];
  const line = values
    .map((rate, at) => `${(100 * at) / (values.length - 1)},${29 - (26 * rate) / peak}`)
    .join(" ");
  const last = rates.at(-1);
  return (
    <div class={kind === "errors" ? (peak > 1 || last ? "bad" : "idle") : "busy"}>
      <span>{kind}</span>
      <svg viewBox="0 0 100 30" preserveAspectRatio="none" aria-hidden="true">
        <polygon points={`0,30 ${line} 100,30`} />
        <polyline points={line} />
      </svg>
      <strong>{last === undefined ? "\u2026" : count(Number(last.toFixed(last < 10 ? 1 : 0)))}</strong>
    </div>
  );
}
