/** Releases 0.4.0 and 0.5.0 gave a second project rollback different meanings, and each client keeps its own. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import tap, { test } from "tap";
import { attempt } from "../lab/command.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { release, releasedCommits } from "./releases.ts";

tap.setTimeout(600_000);

const [toggling, stepping] = [
  await release(releasedCommits.failover),
  await release(releasedCommits.standby),
];

test("a second rollback", {
  skip: notBuilt || toggling.skip || stepping.skip,
}, async (t) => {
  const { must, directory, socketOf } = await initializedCluster(t, [], builtExecutable);
  for (const [project, { executable }, wanted] of [
    ["old", toggling, 3],
    ["new", stepping, 1],
  ] as const) {
    // A scheduled job needs no host that can run it.
    for (const step of [1, 2, 3]) {
      const unit = `[Service]\nExecStart=/bin/sleep 100${step}\n[X-Deploy]\nNetwork=host\nMode=job\nSchedule=yearly\n`;
      writeFileSync(join(directory, "web.service"), unit);
      await must(`deploy -p ${project} web.service`);
    }
    for (const _time of [1, 2]) {
      const words = [
        "env",
        `AGENT_ADMIN_SOCKET=${socketOf("s1")}`,
        executable,
        "project",
        "rollback",
        project,
      ];
      t.match(await attempt(words), { code: 0 });
    }
    const { release: live, services } = JSON.parse(await must(`project status ${project} -o json`));
    t.same([live.number, services[0].version], [wanted, wanted], project);
    await must(`project remove ${project}`);
  }
});
