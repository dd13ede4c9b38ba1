/** Planned work on examples/wordpress fails no request. The pauses are printed but not checked; test/bench/planned.ts measures them. */
import tap, { type Test, test } from "tap";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { Lab } from "./hosts.ts";
import { Blog, plannedSkipReason } from "./planned.ts";
import { run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(2_400_000);

test("planned work", { skip: await plannedSkipReason() }, async (t) => {
  await using lab = await Lab.up(4, { drives: [1, 2, 3] });
  const blog = new Blog(lab);
  const steps = new Steps();

  async function failsNothing<Result>(t: Test, work: () => Promise<Result>): Promise<Result> {
    const { result, count, failures, longestMs } = await blog.during(work);
    t.same(failures, [], `none of ${count} requests failed, and the slowest took ${longestMs} ms`);
    return result;
  }
  const replicas = async () =>
    Promise.all(
      ["db.blog", "wordpress.blog"].map(
        async (name) => (await blog.json(`service status ${name}`)).replicas[0],
      ),
    );

  steps.setup("WordPress runs", () => blog.start(1000));

  steps.add("releases of WordPress alone, and with its database", async (t) => {
    for (const number of onlyInLongRuns ? [1, 5] : [1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
      t.match(await failsNothing(t, () => blog.release(number)), {
        code: 0,
        stdout: /requests wait while it restarts/,
      });
  });

  steps.add("a release that crashes", async (t) => {
    t.match(await failsNothing(t, () => blog.crashingRelease()), { code: 1, stderr: /is still live/ });
  });

  steps.setup("adding the standby replaces each replica once", async (t) => {
    const serials = async () => (await replicas()).map(({ unit }) => Number(/@(\d+)/.exec(unit)[1]));
    const before = await serials();
    await failsNothing(t, async () => {
      t.match(await blog.addStandby(), { code: 0 });
      t.same(
        await serials(),
        before.map((serial) => serial + 1),
      );
      t.match(await replicas(), Array(2).fill({ health: /healthy|stable/ }), "and the command has waited");
    });
    const { operations } = await blog.json("operation list");
    t.equal(operations.filter(({ kind }) => kind === "pool-move").length, 1);
  });

  steps.add("a drain", async (t) => {
    const primary = await blog.standbyIsCurrent();
    await failsNothing(t, async () => {
      await blog.agent(`machine drain ${primary} --wait`);
      const moved = await replicas();
      t.same(
        moved.map(({ host, health }) => host !== primary && /healthy|stable/.test(health)),
        [true, true],
      );
    });
    await blog.agent(`machine undrain ${primary}`);
  });

  steps.add("a reboot of all hosts", async (t) => {
    await blog.standbyIsCurrent();
    t.equal(await blog.agent("machine reboot --all --dry-run"), "No project will be down");
    t.match(await failsNothing(t, () => blog.rebootAll()), { state: "succeeded", rebooted: 3 });
    t.notMatch(await blog.agent("machine list"), /draining/);
  });

  steps.add("every post and upload was stored exactly once", async (t) => {
    const acknowledged = blog.requests().filter(({ kind, error }) => kind !== "read" && !error);
    const stored = await run(
      blog.servers[0],
      "agent exec wordpress.blog -- php",
      `<?php $db = new mysqli("db", "wordpress", rtrim(file_get_contents("/run/secrets/db-password")), "wordpress");
      foreach ($db->query("select post_title from wp_posts where post_type = 'post'")->fetch_all() as $row) echo "post $row[0]\n";
      foreach (glob("wp-content/uploads/*/*/post*.txt") as $file) echo "upload ", file_get_contents($file), "\n";`,
    );
    const counts = Map.groupBy(stored.split("\n"), (line) => line);
    t.ok(acknowledged.length > 20);
    t.same(
      acknowledged.filter(({ kind, title }) => counts.get(`${kind} ${title}`)?.length !== 1),
      [],
    );
  });

  await steps.run(t);
});
