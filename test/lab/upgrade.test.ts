/** Upgrades that fail, on a server and a worker. */
import tap, { test } from "tap";
import { installScript } from "../../src/cli/setup/procedures/core/remote-scripts.ts";
import { builtVersion, writeNextRelease } from "../support/next-release.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { attempt, call, dataDir, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const installed = "/usr/local/bin/agent";

test("failed upgrades", { skip: (await skipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(2);
  const [server, worker] = lab.hosts;
  const steps = new Steps();
  const release = (fault?: Parameters<typeof writeNextRelease>[1]) =>
    writeNextRelease(`${server.root}/root/next`, fault);
  const latest = async () => (await call(server, "/argosy/v1/upgrade")).upgrade;
  const mainPid = (unit: string) => run(worker, `systemctl show --value --property=MainPID ${unit}`);
  const workerRuns = (version: string) =>
    until(`the worker runs ${version}`, async () =>
      (await call(server, "/argosy/v1/hosts")).hosts.some(
        (host) => host.name === worker.name && host.state === "up" && host.version === version,
      ),
    );
  /** A reverted agent is a moment ahead of its first check-in. */
  const upgrade = async (words: string) => {
    await workerRuns(builtVersion);
    return attempt(server, `agent upgrade ${words}`);
  };

  steps.setup("a cluster with a unit on its worker", async () => {
    await run(server, "agent init");
    await run(worker, "agent join -", await run(server, "agent token create --role worker"));
    server.write(
      "/root/hello.service",
      `[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMachineID=${worker.machineId}\n`,
    );
    await run(server, "agent unit start hello.service");
  });

  steps.add("agent machine add keeps no damaged copy", async (t) => {
    const { code, stderr } = await worker.exec(installScript("0".repeat(64)), { input: "damaged" });
    t.same([code, stderr], [1, "the copy has a wrong SHA-256\n"]);
    t.equal(await run(worker, "ls /usr/local/lib/argosy"), "agent");
  });

  steps.add("a file that lacks its last bytes, or is another program, is refused", async (t) => {
    await run(server, 'head -c -100 "$(command -v agent)" >cut');
    t.match(await upgrade("cut --dry-run"), { code: 1, stderr: /is truncated/ });
    t.match(await upgrade("/bin/ls --dry-run"), { code: 1, stderr: /is another program/ });
  });

  steps.add("a host does nothing that the store does not permit", async (t) => {
    const curl =
      "curl -s -X POST --unix-socket /run/argosy/agent.sock http://localhost/argosy/v1/host-upgrade";
    t.match(await run(server, `${curl}/switch`), /no upgrade lets h1 switch now/);
  });

  const exits = steps.add(
    "an agent that exits is replaced by the old one, and its units keep running",
    async (t) => {
      const unit = await until(async () => Number(await mainPid("hello")) || null);
      release("exits");
      const { code, stderr } = await upgrade("next");
      t.equal(code, 1);
      t.match(
        stderr,
        /stopped: h2 returned to its previous executable: the new agent exited: .*--data-dir.*\n0 of 2 hosts/,
      );
      t.equal(Number(await mainPid("hello")), unit);
      t.match(await run(server, "agent status"), /the upgrade has stopped: h2 returned/);
      t.match(await run(server, `agent snapshot status ${dataDir}/upgrade/snapshot.db`), /kB/);
    },
  );

  const rejoins = steps.add(
    "so is one that never rejoins",
    { skip: onlyInLongRuns, needs: [exits] },
    async (t) => {
      release("never-rejoins");
      t.match(
        (await upgrade("next --timeout 10s")).stderr,
        /h2 returned .* did not become healthy within 10 s/,
      );
    },
  );

  const reboots = steps.add(
    "and one whose host loses power",
    { skip: onlyInLongRuns, needs: [rejoins] },
    async (t) => {
      await upgrade("--continue --timeout 10m --detach");
      await until("the worker's executable is replaced", async () => {
        const { code } = await worker.exec(
          `test ${installed} -ef /usr/local/lib/argosy/.argosy-upgrade/staged`,
        );
        return code === 0;
      });
      await worker.powerOff();
      await worker.boot();
      t.match((await attempt(server, "agent upgrade --follow")).stderr, /h2 returned .* the host rebooted/);
      t.match(await run(worker, `${installed} version`), `agent ${builtVersion} (`);
    },
  );

  steps.add(
    "a killed leader continues, and cancelling restores the hosts",
    { skip: onlyInLongRuns, needs: [reboots] },
    async (t) => {
      const version = release();
      await upgrade("next --timeout 10m --detach");
      await workerRuns(version);
      await call(server, "/argosy/v1/upgrade/cancel", {});
      await run(server, "systemctl kill --signal=KILL --kill-whom=main argosy");
      await until("the upgrade has ended", async () => (await latest()).state !== "running");
      t.match(await latest(), { state: "cancelled", problem: null });
      await workerRuns(builtVersion);
      for (const host of lab.hosts) {
        t.match(await run(host, `${installed} version`), `agent ${builtVersion} (`);
        await until(`${host.name} has removed the upgrade's files`, async () => {
          const found = await run(
            host,
            `find ${dataDir}/upgrade /usr/local/lib/argosy /etc/systemd/system ! -type d`,
          );
          return !/argosy-upgrade|upgrade\/(?!snapshot)/.test(found);
        });
      }
    },
  );

  await steps.run(t);
});
