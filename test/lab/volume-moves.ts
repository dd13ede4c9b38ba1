/** Imports, exports and moves between two workers, with faults in the middle, while a client writes to PostgreSQL. */
import { type Host, type Lab, until } from "./hosts.ts";
import { attempt, call, run } from "./secured-hosts.ts";
import { dbFile, type VolumeCluster, volumesDir } from "./volume-cluster.ts";

export function addMoveSteps(lab: Lab, cluster: VolumeCluster): void {
  const [h1, h2, h3, h4] = lab.hosts;
  const { rows, steps } = cluster;

  const killAgent = (host: Host) => host.must("systemctl kill --signal=KILL --kill-whom=main argosy");
  async function leader(): Promise<Host> {
    const { members } = await call(h1, "/argosy/v1/status");
    return cluster.host(members.find((member) => member.leader).name);
  }

  /** Moves db from h2 to h3 over a slow link, with `fault` in the middle of the live or the last pass. */
  async function interruptMove(phase: "copying" | "finishing", fault: () => Promise<unknown>) {
    const slowDown = "tc qdisc add dev eth0 root tbf rate 8mbit burst 32k latency 20ms";
    const ballast = `${volumesDir}/db.shop/data/ballast`;
    await cluster.place(h2);
    // A stopped checkpointer holds the shutdown, during which a large file is added for the last pass.
    await h2.must(phase === "copying" ? slowDown : "pkill -STOP -f '^postgres: .*checkpointer'");
    let ended: object | undefined;
    const move = attempt(h1, "agent volume move db.shop/data --to h3").then((outcome) => (ended = outcome));
    const reaches = (wanted: string, bytes: number) =>
      until(`the move is ${wanted}`, async () => {
        if (ended) throw new Error(`the move ended before it was ${wanted}: ${JSON.stringify(ended)}`);
        const { task } = await cluster.volume();
        return task?.phase === wanted && task.bytes > bytes && task;
      });
    let copied = 0;
    if (phase === "finishing") {
      copied = (await reaches("stopping", 0)).bytes;
      await h2.must(
        `head -c 64M /dev/urandom >${ballast}; ${slowDown}; pkill -CONT -f '^postgres: .*checkpointer'`,
      );
    }
    await reaches(phase, copied);
    await fault();
    if (h2.on) await h2.must(`rm -f ${ballast}; tc qdisc del dev eth0 root`);
    return { ...(await move), host: (await cluster.volume()).host };
  }
  const failed = { code: 1, stderr: "the move of db.shop/data failed", host: "h2" };

  steps.setup("a second worker and a second server join", async () => {
    await cluster.join(h3, "worker");
    await cluster.join(h4, "server");
  });

  cluster.step(
    "archives pass through pipes and a remote endpoint, and a truncated one changes nothing",
    async (t) => {
      const chief = await leader();
      const follower = [h1, h4].find((host) => host !== chief);
      await cluster.agent("credentials create ops --role operator --out ops");
      const remote = `--credentials ops --endpoint https://${follower.ip}:2379`;
      await run(
        h1,
        `mkdir in; cd in; echo text >file; chown 70:71 file; chmod 4750 file; ln file hard; ln -s /etc/passwd link; truncate -s 1G hole
      python3 -c 'import os; os.setxattr("file", "user.note", b"kept")'`,
      );
      for (const command of [
        `agent volume import files/one in ${remote}`,
        `agent volume export files/one - ${remote} | agent volume import files/two - ${remote}`,
        `agent volume export files/two out ${remote}`,
      ])
        await run(h1, command);
      const describe = `cd out; stat -c '%u:%g %a %h' file; stat -c '%s %b' hole; readlink link; cat hard
      python3 -c 'import os; print(os.getxattr("file", "user.note").decode())'`;
      t.equal(await run(h1, describe), `70:71 4750 2\n${2 ** 30} 0\n/etc/passwd\ntext\nkept`);
      const truncated = await attempt(
        h1,
        "tar -C /srv/postgres -c . | head -c 1000000 | agent volume import db.shop/data -",
      );
      t.match(truncated, { code: 1, stderr: "the import of db.shop/data failed" });
      t.match(
        await attempt(h1, "agent volume remove db.shop/data --confirm db.shop/data"),
        { code: 1 },
        "it is in use",
      );
      for (const id of ["files/one", "files/two"]) await cluster.agent(`volume remove ${id} --confirm ${id}`);
    },
  );

  const moved = cluster.guideStep("Move a volume");
  cluster.guideStep("Delete data", { needs: [moved] });

  cluster.step("the source loses power during a move", async (t) => {
    t.match(await interruptMove("copying", () => h2.cutPower()), failed);
    await h2.boot();
    await cluster.allAreUp();
  });

  cluster.step("the target loses power during the last pass of a move", async (t) => {
    t.match(await interruptMove("finishing", () => h3.cutPower()), failed);
    await rows.awaitMore();
    await h3.boot();
    await cluster.allAreUp();
  });

  cluster.step("the target's disk is full", async (t) => {
    await cluster.place(h2);
    await h3.must(`mkdir -p ${volumesDir}; mount -t tmpfs -o size=8m small ${volumesDir}`);
    t.match(await attempt(h1, "agent volume move db.shop/data --to h3"), {
      code: 1,
      stderr: /h3.*space|space.*h3/i,
    });
    await until("the partial copy is deleted", async () => {
      // find fails if a directory is deleted while it reads it.
      const { code, stdout } = await attempt(h3, `find ${volumesDir} -type f -size +1`);
      return code === 0 && stdout === "";
    });
    await h3.must(`umount --lazy ${volumesDir}`);
  });

  cluster.step("the leader is killed during the last pass of a move", async (t) => {
    const victim = await leader();
    const outcome = await interruptMove("finishing", () => killAgent(victim));
    t.match(outcome, { code: 0, stdout: "the leader changed; starting again", host: "h3" }, outcome.stderr);
    await cluster.allAreUp();
  });

  cluster.step("agents restart and are killed during an update", async (t) => {
    const host = cluster.host((await cluster.volume()).host);
    await host.must("systemctl restart argosy");
    await cluster.allAreUp();
    const victims = [...new Set([host, await leader()])];
    t.match(await cluster.deploy(dbFile("command: postgres -c cluster_name=round3"), "--detach"), {
      code: 0,
    });
    await Promise.all(victims.map(killAgent));
    await cluster.allAreUp();
  });
}
