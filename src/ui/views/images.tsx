import type { JSX } from "preact";
import type { ImageView } from "../../apps/replicas/images/core/views.ts";
import { Badge, Empty, Loaded, Name, Notices, Page, StrongName } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { useRoute } from "../live.ts";
import type { State } from "../model/states.ts";
import { plural } from "../model/text.ts";
import { sizeText } from "./usage.tsx";

/** The list asks every host. */
const periodMs = 10_000;

function imageState({ running, services }: ImageView): State {
  if (running.length > 0) return { label: "in use", tone: "good" };
  return { label: services.length > 0 ? "for rollback" : "unused", tone: "idle" };
}

export function Images(): JSX.Element {
  const live = useRoute("GET /argosy/v1/images", periodMs);
  return (
    <Page title="Images">
      <Loaded live={live}>
        {({ images, problems }) => (
          <>
            <Notices texts={problems} />
            <div class="card">
              <Table
                label="images"
                rows={images}
                keyOf={({ digest }) => digest}
                textOf={({ names, digest, services }) => [...names, digest, ...services].join(" ")}
                empty={
                  <Empty title="No images yet">
                    Deploy a container, or run <code>agent image push IMAGE</code>.
                  </Empty>
                }
                columns={[
                  {
                    title: "Image",
                    cell: ({ names }) => <StrongName text={names.join(", ") || "untagged"} />,
                    note: ({ digest, source }) =>
                      `${digest.slice(7, 19)}, ${source === "pushed" ? source : "from a registry"}`,
                  },
                  { title: "State", cell: (image) => <Badge {...imageState(image)} /> },
                  {
                    title: "Services",
                    cell: ({ services }) => <Name text={services.join(", ")} />,
                  },
                  { title: "Size", cell: ({ size }) => <span class="amount">{sizeText(size)}</span> },
                  {
                    title: "Present on",
                    cell: ({ hosts }) => plural(hosts.length, "host"),
                  },
                ]}
              />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}
