/** What the loss of each host would do to a project. */
import type { JSX } from "preact";
import {
  drillText,
  type HostLoss,
  type ProjectStatus,
  promiseFacts,
} from "../../apps/projects/core/status.ts";
import { Badge, Card, Empty, Name } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import type { State } from "../model/states.ts";
import { visible } from "../model/text.ts";

const states: Readonly<Record<HostLoss["outcome"], State>> = {
  continues: { label: "keeps running", tone: "good" },
  restarts: { label: "restarts elsewhere", tone: "good" },
  waits: { label: "waits for a promotion", tone: "warn" },
  stops: { label: "stops", tone: "warn" },
};

function stateOf({ outcome, unprotected }: HostLoss): State {
  const state = states[outcome];
  return unprotected ? { label: `${state.label}; no standby or backup`, tone: "warn" } : state;
}

export function HostLossCard({ status }: { status: ProjectStatus | undefined }): JSX.Element | null {
  if (!status) return null;
  return (
    <Card title="If a host is lost">
      <Table
        label="hosts"
        rows={status.hostLoss}
        keyOf={({ host }) => host}
        empty={<Empty title="No host has a replica or a volume of this project" />}
        columns={[
          { title: "Machine", cell: ({ host }) => <Name text={host} /> },
          {
            title: "The project",
            cell: (loss) => <Badge {...stateOf(loss)} />,
            note: ({ services }) => services.join(", "),
          },
          { title: "Loses", cell: ({ loses }) => visible(loses.join("; ") || "Nothing") },
          { title: "What to change", kind: "optional", cell: ({ advice }) => visible(advice.join("; ")) },
        ]}
      />
      {Object.entries(status.standby ? promiseFacts(status.standby) : {}).map(([title, text]) => (
        <p key={title}>
          {title}: {visible(text)}
        </p>
      ))}
      {status.standby && <p>Last drill: {drillText(status.standby)}</p>}
    </Card>
  );
}
