/** What keeps a replica or unit off each machine. Machines with the same reason share a row. */
import type { JSX } from "preact";
import type { ApiError } from "../api.ts";
import { Card, Empty, Loaded } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { count, sentence, visible } from "../model/text.ts";

interface Props {
  readonly title: string;
  readonly hosts: readonly { readonly name: string; readonly obstacle: string | null }[] | undefined;
  readonly error?: ApiError | undefined;
}

const namesMax = 5;

export function Placement({ title, hosts, error }: Props): JSX.Element {
  return (
    <Card title={title}>
      <Loaded live={{ data: hosts, error }}>
        {(all) => (
          <Table
            label="reasons"
            rows={[...Map.groupBy(all, ({ obstacle }) => obstacle ?? "eligible")]}
            keyOf={([reason]) => reason}
            empty={<Empty title="No host is reporting" />}
            columns={[
              {
                title: "Hosts",
                cell: ([, group]) =>
                  visible(
                    group
                      .slice(0, namesMax)
                      .map(({ name }) => name)
                      .join(", "),
                  ) + (group.length > namesMax ? ` and ${count(group.length - namesMax)} more` : ""),
              },
              { title: "Reason", cell: ([reason]) => visible(sentence(reason)) },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
