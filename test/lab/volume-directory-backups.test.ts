/** Backups to a shared directory, and the HTTP routes of volumes and backups. h3 replaces the cluster of h1 and h2. */
import { test } from "tap";
import { useCheapKeys } from "../support/restic-key.ts";
import { sharedPath } from "./host-script.ts";
import { Lab } from "./hosts.ts";
import { run } from "./secured-hosts.ts";
import { password, resticPassword, skip, VolumeCluster } from "./volume-cluster.ts";
import { checkVolumeRoutes } from "./volume-routes.ts";

test("volume backups in a directory", { skip }, async (t) => {
  await using lab = await Lab.up(3);
  const [server, worker, h3] = lab.hosts;
  const cluster = new VolumeCluster(lab, { joining: ["worker"], client: h3, images: ["redis", "restic"] });
  const { rows, steps } = cluster;

  steps.setup("the database runs", () => cluster.createWithDatabase());

  steps.add("the routes match the OpenAPI document", (t) => checkVolumeRoutes(t, server));

  const directory = `${sharedPath}/backups`;
  const withDirectory = cluster.step(
    "a directory repository: a host without restic is backed up and lost",
    async () => {
      await worker.must("rm -f /usr/bin/restic");
      await run(server, `mkdir ${directory}; agent recovery-key >recovery.key`);
      await cluster.agent(`backup setup ${directory} --password-file restic.txt`);
      useCheapKeys(server.root + directory, resticPassword);
      rows.mark();
      await cluster.agent("volume backup db/data");
      await cluster.lose([worker]);
      await cluster.agent("volume restore db/data");
    },
  );

  cluster.step(
    "a directory repository: all hosts are lost",
    async (t) => {
      rows.mark();
      await cluster.agent("backup run");
      cluster.fetch(h3, ["restic.txt", "recovery.key"]);
      await cluster.lose(cluster.hosts);
      await cluster.type(
        h3,
        `agent init --from-backup ${directory} --password-file restic.txt --recovery-key-file recovery.key`,
      );
      await cluster.agent("volume restore --all");
      t.equal(await cluster.inside("db", "cat /run/secrets/db-password"), password);
    },
    { needs: [withDirectory] },
  );

  await steps.run(t);
});
