/** Commands are sent once while the leader changes. Each must succeed, and take effect once. */
import { test } from "tap";
import { BuiltAgent, builtExecutable } from "../support/built-agent.ts";
import { until } from "../support/until.ts";
import { previousCommit, release } from "./releases.ts";

const released = await release(previousCommit);
const web = "/argosy/v1/services/web";

for (const [name, entryExecutable, executable] of [
  ["this build", builtExecutable, builtExecutable],
  ["the previous release", builtExecutable, released.executable],
  ["this build, when the previous release forwards them", released.executable, builtExecutable],
])
  test(`commands outlast a leader of ${name}`, { skip: released.skip }, async (t) => {
    const members = await Promise.all(["a", "b", "c"].map((each) => BuiltAgent.create(each)));
    t.teardown(() => Promise.all(members.map((member) => member.close())));
    const [entry, leader, other] = members;
    const flags = {
      "initial-cluster": members.map((member) => `${member.name}=${member.peerUrl}`).join(),
      "election-timeout": "2000",
    };
    await Promise.all(
      members.map((member) => member.start(flags, member === entry ? entryExecutable : executable)),
    );
    await leader.takeLeadership(members);
    const file = "[Service]\nExecStart=/bin/sleep 100\n[X-Deploy]\nReplicas=0\nNetwork=host";
    t.match(await entry.shell(`echo '${file}' >web.service; agent deploy web.service`), {
      code: 0,
      stderr: /^$/,
    });

    let version = 1;
    // Over HTTP, because the election could end while the CLI starts.
    async function restart(when: string): Promise<void> {
      const [{ changes }] = await Promise.all([
        entry.json("POST", `${web}/restart`, {}),
        entry.json("GET", web),
      ]);
      t.match(changes, [{ version: ++version }], `a restart ${when}`);
      const status = await until("the rollout has ended", async () => {
        const status = await entry.json("GET", web);
        return status.rollout.phase === "deployed" && status;
      });
      t.equal(status.version, version);
    }

    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      await leader.stop(signal);
      await restart(`after ${signal}`);
      await leader.start(flags, executable);
      await leader.takeLeadership(members);
    }
    for (const next of [entry, other, leader])
      await Promise.all([next.takeLeadership(members), restart(`while ${next.name} takes over`)]);

    leader.signal("SIGSTOP");
    const [read, scaled] = await Promise.all([
      entry.json("GET", web),
      entry.shell("agent service scale web 0"),
    ]);
    t.match(
      [read, scaled],
      [{ version }, { code: 0 }],
      "a read and an idempotent command leave a frozen leader",
    );
  });
