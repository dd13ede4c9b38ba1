/** A project's jobs, which an operator can run out of turn. */
import type { JSX } from "preact";
import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import { call } from "../api.ts";
import { Action } from "../components/action.tsx";
import { Card, Name } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";

export function JobsCard({
  services,
  mayOperate,
}: {
  services: readonly ServiceSummary[];
  mayOperate: boolean;
}): JSX.Element | null {
  const jobs = services.filter(({ mode, version }) => mode === "job" && version !== null);
  if (!mayOperate || jobs.length === 0) return null;
  return (
    <Card title="Jobs">
      <Table
        label="jobs"
        rows={jobs}
        keyOf={({ name }) => name}
        columns={[
          { title: "Job", cell: ({ name }) => <Name text={name} /> },
          {
            title: "Actions",
            kind: "end",
            cell: ({ name }) => (
              <Action
                label="Run now"
                question={`Run ${name} now?`}
                run={() => call("POST /argosy/v1/services/:name/runs", { params: { name } })}
              >
                <p>The job runs once, with its current settings. Its schedule stays as it is.</p>
              </Action>
            ),
          },
        ]}
      />
    </Card>
  );
}
