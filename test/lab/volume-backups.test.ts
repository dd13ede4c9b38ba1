/** The backups and restores of docs/guide/volumes.md, with an S3 repository. h3 and h4 replace the cluster of h1 and h2. */
import { test } from "tap";
import { Lab } from "./hosts.ts";
import { s3SkipReason } from "./s3.ts";
import { skip, VolumeCluster, volumesDir } from "./volume-cluster.ts";

test("volume backups", { skip: skip || (s3SkipReason() ?? false) }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, , client] = lab.hosts;
  const cluster = new VolumeCluster(lab, {
    joining: ["worker"],
    client,
    images: ["restic"],
    names: { h6: "h3", h7: "h4" },
  });
  const { steps } = cluster;

  steps.setup("the database runs", () => cluster.createWithDatabase());

  const backedUp = cluster.guideStep("Back up");
  cluster.guideStep("Restore a backup", { needs: [backedUp] });
  const recovered = cluster.guideStep("Recover from a lost host", { needs: [backedUp] });

  cluster.step(
    "a lost host returns, and its old copy is neither used nor deleted",
    async (t) => {
      const control = h2.read(`${volumesDir}/db/data/global/pg_control`);
      await h2.boot();
      await cluster.allAreUp();
      const { id } = (await cluster.volume()).copies.findLast(({ host }) => host === "h2");
      await cluster.agent(`volume export db/data old --copy ${id}`);
      t.ok(h1.read("/root/old/global/pg_control") === control, "PostgreSQL has not started on it");
    },
    { needs: [recovered] },
  );

  cluster.guideStep("Restore the whole cluster", { needs: [backedUp] });

  await steps.run(t);
});
