/**
 * PostgreSQL keeps its rows through rollouts, moves and faults. h1 is the server and h2 a worker; h3 and h4 join
 * for the moves. h4 runs a client that writes throughout.
 */
import tap, { test } from "tap";
import { Lab, until } from "./hosts.ts";
import { attempt, run } from "./secured-hosts.ts";
import { dbFile, drills, skip, VolumeCluster, volumesDir } from "./volume-cluster.ts";
import { addMoveSteps } from "./volume-moves.ts";

tap.setTimeout(1_200_000);

const curl = "curl --silent --show-error --fail --max-time 5 --noproxy '*'";

const compose = `
x-fast: &fast
  x-argosy: { DrainFor: 0, HealthyFor: 200ms }
services:
  app:
    <<: *fast
    image: localhost/app
    environment: { REDIS_HOST: cache }
    volumes: ["uploads:/app/uploads"]
    ports: ["8000:8000"]
  files:
    <<: *fast
    image: nginx:stable
    volumes: ["uploads:/usr/share/nginx/html:ro"]
    ports: ["8080:80"]
    depends_on: [app]
  cache:
    <<: *fast
    image: redis:7
volumes:
  uploads:
`;

test("volumes", { skip }, async (t) => {
  await using lab = await Lab.up(4, { drives: [2, 3] });
  const [h1, h2, h3, client] = lab.hosts;
  const cluster = new VolumeCluster(lab, { client, images: ["redis", "nginx", "app"], names: { h5: "h3" } });
  const { rows, steps } = cluster;

  steps.setup("the cluster forms", async () => {
    await cluster.prepare();
    for (const host of [h2, h3]) await host.drive.flush();
    await cluster.create();
  });
  steps.setup("guide: Import existing data", async (t) => {
    t.equal(drills.length, 7, "procedures on the page");
    await cluster.follow("Import existing data");
    t.match(await run(h1, "tar -tvf db.tar ./PG_VERSION"), /^-rw------- 999\/999 /);
  });

  cluster.step("an update", async (t) => {
    t.match(await cluster.deploy(dbFile("command: postgres -c cluster_name=round1")), { code: 0 });
  });

  cluster.step("a failed update", async (t) => {
    const outcome = await cluster.deploy(dbFile("command: postgres -c no_such_setting=1", "Deadline: 3s"));
    t.match(outcome, { code: 1, stderr: "rolled back" });
  });

  cluster.step("scaling up, down and to zero keeps the first volume", async (t) => {
    await t.rejects(cluster.agent("service scale db 2"), /Sharing: shared.*Sharing: per-replica/);
    const stated = dbFile("scale: 2").replace(
      "  data:\n",
      "  data: { x-argosy: { Sharing: per-replica } }\n",
    );
    t.match(await cluster.deploy(stated), { code: 0 });
    t.not((await cluster.volume("db.shop/data@2")).host, "h2");
    await t.rejects(cluster.agent("service scale db 1"), /db.shop\/data@2.*--leave-data/);
    await cluster.agent("service scale db 1 --leave-data");
    await cluster.checkRows();
    await cluster.agent("service scale db 0");
    await cluster.agent("service scale db 1");
    await cluster.agent("volume remove db.shop/data@2 --confirm db.shop/data@2");
  });

  cluster.step("a partition, with an update meanwhile", async (t) => {
    await lab.cut(1, 2);
    await cluster.givenUp(h2);
    t.match(await cluster.deploy(dbFile("command: postgres -c cluster_name=round2"), "--detach"), {
      code: 0,
    });
    await rows.awaitMore();
    t.same(await cluster.databaseHosts(), ["h2"]);
    await lab.heal();
    await cluster.allAreUp();
  });

  cluster.step("a drained host loses power, and starts the replica that it kept", async (t) => {
    await cluster.agent("machine drain h2");
    await h2.cutPower();
    await h2.boot();
    await rows.awaitMore();
    await cluster.allAreUp();
    await cluster.agent("machine undrain h2");
    t.match(await run(h2, "agent leave"), "This host's instances of db.shop/data stay in");
    await h2.must("systemctl restart argosy");
    await cluster.allAreUp();
  });

  steps.add("two Compose services share a volume, and an image's VOLUME outlives its service", async (t) => {
    const get = (path: string) =>
      until(`${path} responds`, async () => {
        const { code, stdout } = await attempt(h1, `${curl} http://${h1.ip}:${path}`);
        return code === 0 && stdout;
      });
    const hostOf = async (name: string) => (await cluster.service(name)).replicas[0].host;
    h1.write("/root/shop/compose.yaml", compose);
    t.match(await cluster.agent("deploy -p default shop/compose.yaml"), /cache\/cache\.data/);
    t.equal(await get("8080/welcome"), "from the image\n");
    await get("8000/cgi-bin/visits");
    t.equal(
      await run(h1, `${curl} --max-time 60 --data hello http://${h1.ip}:8000/cgi-bin/upload?note`),
      "stored",
    );
    const target = (await hostOf("app")) === "h2" ? "h1" : "h2";
    await cluster.agent(`volume move uploads --to ${target}`);
    t.same([await hostOf("app"), await hostOf("files")], [target, target]);
    t.equal(await get("8080/note"), "hello");

    const visits = Number(await get("8000/cgi-bin/visits"));
    const cacheHost = cluster.host(await hostOf("cache"));
    await cluster.inside("cache", "redis-cli save");
    await cacheHost.must("pkill -KILL -x redis-server");
    t.equal(Number(await get("8000/cgi-bin/visits")), visits + 1, "the data survives a restart");
    await cluster.inside("cache", "redis-cli save");
    await cluster.agent("service restart cache");
    t.equal(Number(await get("8000/cgi-bin/visits")), visits + 2, "and a new version");
    await cluster.agent("service remove app files cache");
    const dumps = `find ${volumesDir} /var/lib/argosy* /mnt/disk -name dump.rdb`;
    await cluster.agent("volume remove cache/cache.data --confirm cache/cache.data");
    await until("Redis' data is deleted", async () => (await attempt(cacheHost, dumps)).stdout === "");
    t.equal(await run(cacheHost, "podman volume ls --quiet"), "");
    const { id, state } = await cluster.volume("uploads");
    t.equal(state, "unused", "a named volume outlives its services");
    await cluster.agent(`volume remove ${id} --confirm ${id}`);
  });

  addMoveSteps(lab, cluster);

  await steps.run(t);
});
