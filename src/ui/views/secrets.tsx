/** The names of the secrets. No route gives their values to a user. */
import type { JSX } from "preact";
import { call } from "../api.ts";
import type { Cluster } from "../cluster.ts";
import { Empty, Loaded, Name, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { usePoll } from "../live.ts";
import { ago } from "../model/text.ts";

export function Secrets({ caller }: Cluster): JSX.Element {
  const hasSecrets = caller.user !== null;
  const live = usePoll(hasSecrets ? "secrets" : null, 3000, (signal) =>
    call("GET /argosy/v1/secrets", { signal }),
  );
  return (
    <Page title="Secrets" actions={<span class="muted">Values are never shown</span>}>
      <div class="card">
        {hasSecrets ? (
          <Loaded live={live}>
            {({ secrets }) => (
              <Table
                label="secrets"
                rows={secrets}
                keyOf={({ name }) => name}
                textOf={({ name }) => name}
                empty={
                  <Empty title="No secrets yet">
                    Create one with <code>agent secret create NAME</code>.
                  </Empty>
                }
                columns={[
                  {
                    title: "Name",
                    cell: ({ name }) => (
                      <strong>
                        <Name text={name} />
                      </strong>
                    ),
                  },
                  { title: "Updated", cell: ({ updatedAt }) => ago(updatedAt, Date.now()) },
                  { title: "Created", cell: ({ createdAt }) => ago(createdAt, Date.now()) },
                ]}
              />
            )}
          </Loaded>
        ) : (
          <Empty title="This cluster has no secrets">
            They need a cluster created by <code>agent init</code>.
          </Empty>
        )}
      </div>
    </Page>
  );
}
