/** A project's releases, each with what it changed. */
import type { JSX } from "preact";
import type { ProjectStatus } from "../../apps/projects/core/status.ts";
import { buildText, type ReleaseView, shortCommit } from "../../apps/releases/core/views.ts";
import { localName } from "../../apps/spec/names.ts";
import { call } from "../api.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card } from "../components/layout.tsx";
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
            cell: ({ number }) => `Release ${number}`,
            note: ({ commit, message, build }) =>
              [commit && shortCommit(commit), message ?? commit?.subject, build && `(${buildText(build)})`]
                .filter(Boolean)
                .join(" "),
          },
          {
            title: "State",
            cell: ({ state }) => <Badge label={state} tone={tones[state]} />,
            note: ({ state, reason }) =>
              state === "live" && changed.length > 0 ? `except ${changed.join(", ")}` : reason,
          },
          {
            title: "Deployed",
            kind: "optional",
            cell: ({ time, user }) => visible(`${when(time)}${user ? ` by ${user}` : ""}`),
          },
          {
            title: "Changes",
            cell: ({ plan }) =>
              plan.map(({ service, text }) => (
                <div key={`${service} ${text}`}>
                  {visible(service ? `${localName(service)}: ${text}` : text)}
                </div>
              )),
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
  const input = { params: { name: project }, body: { to, keepSecrets: true } };
  return (
    <Action
      label="Roll back"
      question={`Return ${project} to release ${to}?`}
      look="danger"
      run={() => call("POST /argosy/v1/projects/:name/releases/rollback", input)}
    >
      <p>
        Its services get the images and settings of that release, and those that were added since are removed.
        Volumes and secrets keep their contents, and no migration is undone.
      </p>
    </Action>
  );
}
