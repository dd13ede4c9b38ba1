/** A project's releases, each with what it changed. */
import type { JSX } from "preact";
import type { ProjectStatus } from "../../apps/deploy/projects/core/status.ts";
import type { DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import { releaseLimits } from "../../apps/rollout/releases/core/release.ts";
import { buildText, type ReleaseView, shortCommit } from "../../apps/rollout/releases/core/views.ts";
import { call } from "../api.ts";
import { linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card } from "../components/layout.tsx";
import { PlanItems } from "../components/plan.tsx";
import { Table } from "../components/table.tsx";
import type { State } from "../model/states.ts";
import { visible, when } from "../model/text.ts";

const tones: Readonly<Record<ReleaseView["state"], State["tone"]>> = {
  live: "good",
  running: "busy",
  succeeded: "idle",
  "rolled-back": "warn",
  failed: "bad",
  unknown: "warn",
};

/** Renders nothing for the default project. */
export function ReleasesCard({
  status,
  mayOperate,
}: {
  status: ProjectStatus | undefined;
  mayOperate: boolean;
}): JSX.Element | null {
  if (!status?.releases.length) return null;
  const changed = status.release?.changed ?? [];
  return (
    <Card title="Releases">
      <Table
        label="releases"
        rows={status.releases}
        keyOf={({ number }) => String(number)}
        columns={[
          {
            title: "Number",
            cell: ({ number }) => <strong class="amount">Release {number}</strong>,
            note: ({ commit, message, build }) =>
              [commit && shortCommit(commit), message ?? commit?.subject, build && `(${buildText(build)})`]
                .filter(Boolean)
                .join(" "),
          },
          {
            title: "State",
            cell: ({ state }) => (
              <Badge label={state} tone={tones[state]} isFinal={state !== "live" && state !== "running"} />
            ),
            note: ({ state, reason }) =>
              state === "live" && changed.length > 0 ? `except ${changed.join(", ")}` : reason,
          },
          {
            title: "Deployed",
            cell: ({ time, user }) => visible(`${when(time)}${user ? ` by ${user}` : ""}`),
          },
          {
            title: "Changes",
            kind: "text",
            cell: ({ plan }) => <PlanItems plan={plan} />,
            note: ({ plan }) =>
              plan.length < releaseLimits.planItems ? null : `Only the first ${plan.length} are recorded`,
          },
          {
            title: "Operation",
            kind: "end",
            cell: ({ operation, state }) =>
              operation && (
                <a href={linkTo("operations", String(operation))}>
                  {state === "failed" && mayOperate ? "Steps and log" : "Steps"}
                </a>
              ),
          },
          mayOperate && {
            title: "Actions",
            kind: "end",
            cell: ({ number, state }) =>
              (state === "succeeded" || state === "rolled-back") && (
                <RollBack project={status.name} to={number} />
              ),
          },
        ]}
      />
    </Card>
  );
}

function RollBack({ project, to }: { project: string; to: number }): JSX.Element {
  const rollBack = (options: { dryRun?: true }): Promise<DeployResponse> =>
    call("POST /argosy/v1/projects/:name/releases/rollback", {
      params: { name: project },
      body: { to, keepSecrets: true, ...options },
    });
  return (
    <Action
      label="Roll back"
      question={`Return ${project} to release ${to}?`}
      look="danger"
      plan={() => rollBack({ dryRun: true })}
      run={() => rollBack({})}
    >
      <p>Volumes and secrets keep their contents, and no migration is undone.</p>
    </Action>
  );
}
