/** The agent as process 1 of a container that drives the host's systemd. */
import { fileURLToPath } from "node:url";
import tap, { test } from "tap";
import { until } from "../support/until.ts";
import { Lab, skipReason } from "./hosts.ts";

tap.setTimeout(600_000);

const skip = (await skipReason()) ?? false;

test("stopping the container leaves the host's units running", { skip }, async (t) => {
  const lab = await Lab.up(1, { init: "systemd" });
  t.teardown(() => lab.down());
  const host = lab.host(1);
  host.put(fileURLToPath(new URL("../../dist/agent", import.meta.url)), "/usr/local/bin/agent");
  const agent = "/usr/local/bin/agent run --data-dir /var/lib/argosy --network off";
  await host.must(`systemd-run --unit container unshare --pid --fork --mount-proc ${agent}`);
  await until("the agent serves", async () => (await host.exec("agent machine list")).code === 0);
  host.write("/root/a.service", "[Service]\nExecStart=/bin/sleep 1000\n");
  await host.must("agent unit start /root/a.service");
  const mainPid = async (unit: string) =>
    (await host.must(`systemctl show --value -p MainPID ${unit}`)).trim();
  const running = await mainPid("a.service");
  t.not(running, "0");

  const unshare = await mainPid("container");
  await host.must(`kill -TERM $(cat /proc/${unshare}/task/${unshare}/children)`);
  await until("the container has ended", async () => (await mainPid("container")) === "0");
  t.equal(await mainPid("a.service"), running);
});
