/**
 * The backups and restores of docs/guide/volumes.md, first with a shared directory and then with S3, and the HTTP
 * routes of volumes and backups. h3 and h4 replace the cluster of h1 and h2.
 */
import tap, { test } from "tap";
import { useCheapKeys } from "../support/restic-key.ts";
import { sharedPath } from "./host-script.ts";
import { Lab } from "./hosts.ts";
import { s3SkipReason } from "./s3.ts";
import { password, resticPassword, skip, VolumeCluster, volumesDir } from "./volume-cluster.ts";
import { checkVolumeRoutes } from "./volume-routes.ts";

tap.setTimeout(1_200_000);

test("volume backups", { skip: skip || (s3SkipReason() ?? false) }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, , client] = lab.hosts;
  const cluster = new VolumeCluster(lab, {
    client,
    images: ["redis", "restic"],
    names: { h6: "h3", h7: "h4" },
  });
  const { steps } = cluster;

  steps.setup("the database runs", () => cluster.createWithDatabase());

  steps.add("the routes match the OpenAPI document", (t) => checkVolumeRoutes(t, h1));

  const withDirectory = steps.add("the repository is a directory, and the worker has no restic", async () => {
    const directory = `${sharedPath}/backups`;
    await h2.must(`rm -f /usr/bin/restic; mkdir ${directory}`);
    await cluster.agent("recovery-key");
    await cluster.agent(`backup setup ${directory} --password-file restic.txt`);
    useCheapKeys(h1.root + directory, resticPassword);
  });
  const recovered = cluster.guideStep("Recover from a lost host", { needs: [withDirectory] });

  cluster.step(
    "a lost host returns, and its old copy is neither used nor deleted",
    async (t) => {
      const control = h2.read(`${volumesDir}/db.shop/data/global/pg_control`);
      await h2.boot();
      await cluster.allAreUp();
      const { id } = (await cluster.volume()).copies.findLast(({ host }) => host === "h2");
      await cluster.agent(`volume export db.shop/data old --copy ${id}`);
      t.ok(h1.read("/root/old/global/pg_control") === control, "PostgreSQL has not started on it");
    },
    { needs: [recovered] },
  );

  const backedUp = cluster.guideStep("Back up");
  cluster.guideStep("Restore a backup", { needs: [backedUp] });
  steps.add("guide: Restore the whole cluster", { needs: [backedUp] }, async (t) => {
    await cluster.follow("Restore the whole cluster");
    t.equal(await cluster.inside("db", "cat /run/secrets/db-password"), password);
  });

  await steps.run(t);
});
