/**
 * PostgreSQL on a volume, with a client that writes throughout: the commands of docs/guide/volumes.md, and faults between them. h1 to h3
 * are servers, and h4 and h5 workers. h6 and h7 replace them all, and h8 replaces those. h9 runs the client and the S3 server.
 */
import tap, { type Test, test } from "tap";
import { useCheapKeys } from "../support/restic-key.ts";
import { skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { imagesSkipReason } from "./images.ts";
import { s3SkipReason } from "./s3.ts";
import { attempt, call, run } from "./secured-hosts.ts";
import { type StepOptions, Steps } from "./steps.ts";
import { dbFile, drills, password, resticPassword, VolumeCluster } from "./volume-cluster.ts";
import { checkVolumeRoutes } from "./volume-routes.ts";

tap.setTimeout(1_800_000);

const volumesDir = "/var/lib/argosy-volumes";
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

test("volumes", { skip: (await skipReason()) ?? (await imagesSkipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(9);
  const [h1, h4, h5, h8] = [1, 4, 5, 8].map((number) => lab.host(number));
  const cluster = new VolumeCluster(lab);
  const { rows } = cluster;
  const agent = (words: string) => cluster.agent(words);
  const steps = new Steps();

  /** A step that ends with a check of the database. */
  const add = (name: string, body: (t: Test) => Promise<unknown>, options: StepOptions = {}) =>
    steps.add(name, options, async (t) => {
      await body(t);
      t.pass(await cluster.checkRows());
    });
  const guide = (title: string, options: StepOptions = {}) =>
    steps.add(`guide: ${title}`, options, async (t) => {
      await cluster.follow(title);
      t.pass("its commands and checks");
    });

  function deploy(file: string, flags = "") {
    h1.write("/root/db.container", file);
    return attempt(h1, `agent deploy db.container ${flags}`);
  }
  const allAreUp = () =>
    until("all hosts are up", async () => {
      const { hosts, machines } = await call(h1, "/argosy/v1/status");
      return (
        hosts.every(({ state }) => state === "up") &&
        machines.filter(({ state }) => state === "live").length === 5
      );
    });
  const taskIs = (what: string, holds) =>
    until(`the task ${what}`, async () => holds((await cluster.volume()).task));
  const killAgent = (host: Host) => host.must("systemctl kill --signal=KILL --kill-whom=main argosy");
  async function leader(): Promise<Host> {
    const { members } = await call(h1, "/argosy/v1/status");
    return cluster.host(members.find((member) => member.leader).name);
  }

  /** Moves db from h4 to h5 over a slow link, with `fault` in the middle of the live or the last pass. The move must fail. */
  async function interruptMove(
    t: Test,
    phase: "copying" | "finishing",
    fault: () => Promise<unknown>,
    viewer = h1,
    attempts = 3,
  ) {
    const slowDown = "tc qdisc add dev eth0 root tbf rate 8mbit burst 32k latency 20ms";
    const ballast = `${volumesDir}/db/data/ballast`;
    await cluster.place(h4);
    // A stopped checkpointer holds the shutdown, during which a large file is added for the last pass.
    await h4.must(phase === "copying" ? slowDown : "pkill -STOP -f '^postgres: checkpointer'");
    const move = attempt(viewer, "agent volume move db/data --to h5");
    let copied = 0;
    if (phase === "finishing") {
      let ended: Awaited<typeof move> | undefined;
      void move.then((outcome) => {
        ended = outcome;
      });
      const task = await taskIs(
        "stops the replica",
        (task) => (task?.phase === "stopping" || ended) && (task ?? {}),
      );
      // A change of leader cancels a move by design. Any other early end is a failure.
      if (ended) {
        const problem = `the move ended before its last pass: ${JSON.stringify(ended)}`;
        if (attempts === 1 || !/leader/.test(ended.stderr)) throw new Error(problem);
        t.comment(problem);
        await h4.exec("pkill -CONT -f '^postgres: checkpointer'");
        await cluster.checkRows();
        return interruptMove(t, phase, fault, viewer, attempts - 1);
      }
      copied = task.bytes;
      await h4.must(
        `head -c 64M /dev/urandom >${ballast}; ${slowDown}; pkill -CONT -f '^postgres: checkpointer'`,
      );
    }
    await taskIs(`is ${phase}`, (task) => task?.phase === phase && task.bytes > copied);
    await fault();
    if (h4.on) await h4.must("tc qdisc del dev eth0 root");
    t.match(await move, { code: 1, stderr: "the move of db/data failed" });
    t.equal((await cluster.volume()).host, "h4");
    if (h4.on) await h4.must(`rm -f ${ballast}`);
  }

  steps.setup("the cluster forms", async (t) => {
    await cluster.create();
    t.equal(cluster.hosts.length, 5);
  });
  steps.setup("guide: Import existing data", async (t) => {
    t.equal(drills.length, 7, "procedures on the page");
    await cluster.follow("Import existing data");
    t.match(await run(h1, "tar -tvf db.tar ./PG_VERSION"), /^-rw------- 999\/999 /);
  });

  add("an update", async (t) => {
    t.match(await deploy(dbFile("Environment=ROUND=1")), { code: 0 });
  });

  add("a failed update", async (t) => {
    const outcome = await deploy(dbFile("Exec=postgres -c no_such_setting=1", "Deadline=3s"));
    t.match(outcome, { code: 1, stderr: "rolled back" });
  });

  add("scaling up, down and to zero keeps the first volume", async (t) => {
    await agent("service scale db 2");
    t.not((await cluster.volume("db/data@2")).host, "h4");
    await agent("service scale db 1");
    await cluster.checkRows();
    await agent("service scale db 0");
    await agent("service scale db 1");
    t.match(await attempt(h1, "agent volume remove db/data --confirm db/data"), { code: 1 }, "it is in use");
    await agent("volume remove db/data@2 --confirm db/data@2");
  });

  add("a partition, with an update meanwhile", async (t) => {
    for (const server of [1, 2, 3]) await lab.cut(4, server);
    await cluster.givenUp(h4);
    t.match(await deploy(dbFile("Environment=ROUND=2"), "--detach"), { code: 0 });
    await rows.awaitMore();
    t.same(await cluster.databaseHosts(), ["h4"]);
    await lab.heal();
    await allAreUp();
  });

  add("agents restart and are killed during an update", async (t) => {
    await h4.must("systemctl restart argosy");
    const victims = [h4, await leader()];
    t.match(await deploy(dbFile("Environment=ROUND=3"), "--detach"), { code: 0 });
    await Promise.all(victims.map(killAgent));
    await allAreUp();
  });

  add("a drained host loses power, and starts the replica that it kept", async (t) => {
    t.match(await agent("machine drain h4"), "agent machine drain h4 --move-volumes");
    await h4.powerOff();
    await h4.boot();
    await rows.awaitMore();
    await allAreUp();
    await agent("machine undrain h4");
    t.match(await run(h4, "agent leave"), "This host's instances of db/data stay in");
    await h4.must("systemctl restart argosy");
    await allAreUp();
  });

  add("archives pass through pipes and a remote endpoint, and a truncated one changes nothing", async (t) => {
    const outside = lab.host(9);
    const chief = await leader();
    const follower = cluster.hosts.find((host) => host !== chief);
    outside.write(
      "/root/ops",
      await run(h1, "agent credentials create ops --role operator --out ops >&2; cat ops"),
    );
    const remote = `--credentials ops --endpoint https://${follower.ip}:2379`;
    await run(
      outside,
      `mkdir in; cd in; echo text >file; chown 70:71 file; chmod 4750 file; ln file hard; ln -s /etc/passwd link; truncate -s 1G hole
      python3 -c 'import os; os.setxattr("file", "user.note", b"kept")'`,
    );
    for (const command of [
      `agent volume import files/one in ${remote}`,
      `agent volume export files/one - ${remote} | agent volume import files/two - ${remote}`,
      `rm -rf out; agent volume export files/two out ${remote}`,
    ])
      await cluster.runOrRepeat(outside, command);
    const describe = `cd out; stat -c '%u:%g %a %h' file; stat -c '%s %b' hole; readlink link; cat hard
      python3 -c 'import os; print(os.getxattr("file", "user.note").decode())'`;
    t.equal(await run(outside, describe), `70:71 4750 2\n${2 ** 30} 0\n/etc/passwd\ntext\nkept`);
    const truncated = await attempt(h1, "head -c 1000000 db.tar | agent volume import db/data -");
    t.match(truncated, { code: 1, stderr: "the import of db/data failed" });
    for (const id of ["files/one", "files/two"]) await agent(`volume remove ${id} --confirm ${id}`);
  });

  const moved = guide("Move a volume");
  guide("Delete data", { needs: [moved] });

  add("the source loses power during a move", async (t) => {
    await interruptMove(t, "copying", () => h4.powerOff());
    await h4.boot();
    await allAreUp();
  });

  add("the leader is killed during the last pass of a move", async (t) => {
    const victim = await leader();
    await interruptMove(t, "finishing", () => killAgent(victim), victim);
    await allAreUp();
  });

  add("the target loses power during the last pass of a move", async (t) => {
    await interruptMove(t, "finishing", () => h5.powerOff());
    await rows.awaitMore();
    await h5.boot();
    await allAreUp();
  });

  add("the target's disk is full", async (t) => {
    await cluster.place(h4);
    await h5.must(`mkdir -p ${volumesDir}; mount -t tmpfs -o size=8m small ${volumesDir}`);
    t.match(await attempt(h1, "agent volume move db/data --to h5"), {
      code: 1,
      stderr: /h5.*space|space.*h5/i,
    });
    await until("the partial copy is deleted", async () => {
      // find fails if a directory is deleted while it reads it.
      const { code, stdout } = await attempt(h5, `find ${volumesDir} -type f -size +1`);
      return code === 0 && stdout === "";
    });
    await h5.must(`umount --lazy ${volumesDir}`);
  });

  steps.add("two Compose services share a volume, and an image's VOLUME goes with its replica", async (t) => {
    const get = (path: string, flags = "") =>
      until(`${path} responds`, async () => {
        const { code, stdout } = await attempt(h1, `${curl} ${flags} http://${h1.ip}:${path}`);
        return code === 0 && stdout;
      });
    const hostOf = async (name: string) => (await cluster.service(name)).replicas[0].host;
    h1.write("/root/compose.yaml", compose);
    t.match(await agent("deploy compose.yaml"), /cache: warning: .*\/data/);
    t.equal(await get("8080/welcome"), "from the image\n");
    t.equal(await get("8000/cgi-bin/upload?note", "--data hello"), "stored\n");
    const target = (await hostOf("app")) === "h2" ? "h3" : "h2";
    await agent(`volume move uploads --to ${target}`);
    t.same([await hostOf("app"), await hostOf("files")], [target, target]);
    t.equal(await get("8080/note"), "hello");

    const visits = Number(await get("8000/cgi-bin/visits"));
    const cacheHost = cluster.host(await hostOf("cache"));
    await cluster.inside("cache", "redis-cli save");
    await cacheHost.must("pkill -KILL -x redis-server");
    t.equal(Number(await get("8000/cgi-bin/visits")), visits + 1, "the data survives a restart");
    await agent("service remove app files cache");
    const dumps = `find ${volumesDir} /var/lib/argosy* /mnt/disk -name dump.rdb`;
    await until("Redis' data is deleted", async () => (await attempt(cacheHost, dumps)).stdout === "");
    t.equal(await run(cacheHost, "podman volume ls --quiet"), "");
    const { id, state } = await cluster.volume("uploads");
    t.equal(state, "unused", "a named volume outlives its services");
    await agent(`volume remove ${id} --confirm ${id}`);
  });

  const skip = s3SkipReason() ?? false;
  const backedUp = guide("Back up", { skip });
  guide("Restore a backup", { skip, needs: [backedUp] });
  const recovered = guide("Recover from a lost host", { skip, needs: [backedUp] });

  add(
    "a lost host returns, and its old copy is neither used nor deleted",
    async (t) => {
      const control = h4.read(`${volumesDir}/db/data/global/pg_control`);
      await h4.boot();
      await allAreUp();
      const { id } = (await cluster.volume()).copies.findLast(({ host }) => host === "h4");
      await agent(`volume export db/data old --copy ${id}`);
      t.ok(h1.read("/root/old/global/pg_control") === control, "PostgreSQL has not started on it");
    },
    { skip, needs: [recovered] },
  );

  guide("Restore the whole cluster", { skip, needs: [backedUp] });

  steps.add("the routes match the OpenAPI document", (t) => checkVolumeRoutes(t, cluster.server));

  const directory = `${sharedPath}/backups`;
  const withDirectory = add(
    "a directory repository: a host without restic is backed up and lost",
    async () => {
      const { server } = cluster;
      const worker = cluster.hosts.at(-1);
      await worker.must("rm -f /usr/bin/restic");
      await cluster.place(worker);
      await run(server, `mkdir ${directory}; agent recovery-key >recovery.key`);
      await agent(`backup setup ${directory} --password-file restic.txt`);
      useCheapKeys(server.root + directory, resticPassword);
      rows.mark();
      await agent("volume backup db/data");
      await cluster.lose([worker]);
      await agent("volume restore db/data");
    },
  );

  add(
    "a directory repository: all hosts are lost",
    async (t) => {
      rows.mark();
      await agent("backup run");
      cluster.fetch(h8, ["restic.txt", "recovery.key"]);
      await cluster.lose(cluster.hosts);
      await cluster.type(
        h8,
        `agent init --from-backup ${directory} --password-file restic.txt --recovery-key-file recovery.key`,
      );
      await agent("volume restore --all");
      t.equal(await cluster.inside("db", "cat /run/secrets/db-password"), password);
    },
    { needs: [withDirectory] },
  );

  await steps.run(t);
});
