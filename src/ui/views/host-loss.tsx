/** What the loss of each host would do to a project. */
import type { JSX } from "preact";
import {
  drillText,
  type HostLoss,
  lossOutcomeText,
  type ProjectStatus,
  promiseFacts,
} from "../../apps/deploy/projects/core/status.ts";
import { Card, Empty, Facts, Name, StateText } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import type { Tone } from "../model/states.ts";
import { serverText } from "../model/text.ts";

const tones: Readonly<Record<HostLoss["outcome"], Tone>> = {
  continues: "good",
  restarts: "good",
  waits: "warn",
  stops: "warn",
};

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
          { title: "Host", cell: ({ host }) => <Name text={host} /> },
          {
            title: "The project",
            kind: "text",
            cell: (loss) => (
              <StateText
                tone={loss.unprotected ? "warn" : tones[loss.outcome]}
                text={lossOutcomeText(loss)}
              />
            ),
          },
          { title: "Loses", cell: ({ loses }) => serverText(loses.join("; ") || "Nothing") },
          { title: "What to change", kind: "text", cell: ({ advice }) => serverText(advice.join("; ")) },
        ]}
      />
      {status.standby && (
        <Facts
          facts={Object.entries({
            ...promiseFacts(status.standby),
            "Last drill": drillText(status.standby),
          }).map(([title, text]) => [title, serverText(text)])}
        />
      )}
    </Card>
  );
}
