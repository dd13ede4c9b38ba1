/** The names of the secrets. No route gives their values to a user. */
import type { JSX } from "preact";
import type { Cluster } from "../cluster.ts";
import { Empty, Loaded, Page, StrongName } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { useRoute } from "../live.ts";
import { ago } from "../model/text.ts";

export function Secrets({ caller }: Cluster): JSX.Element {
  const hasSecrets = caller.user !== null;
  const live = useRoute(hasSecrets ? "GET /argosy/v1/secrets" : null, 3000);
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
                  { title: "Name", cell: ({ name }) => <StrongName text={name} /> },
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
