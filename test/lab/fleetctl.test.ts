/**
 * fleetctl on real machines: the original, where its Go module can be had, and ours by its name, through the unix socket where both look. Prints what a
 * start takes, from the command to an active unit.
 */
import tap, { type Test, test } from "tap";
import { buildFleetctl } from "../clients/foreign-client.ts";
import { Cluster, executable, skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";

tap.setTimeout(300_000);

const reason = await skipReason();

const unit = "[Service]\nExecStart=/bin/sleep infinity\n";

test("fleetctl on three hosts", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(3, { init: "systemd" });
  t.teardown(() => lab.down());
  const cluster = new Cluster(lab);
  t.teardown(() => {
    if (!t.passing()) t.comment(cluster.logs());
  });
  await cluster.start();
  for (const host of lab.hosts) {
    await host.must(`ln -s ${executable} /usr/local/bin/fleetctl`);
  }
  await t.test("ours", (t) => story(t, lab, "fleetctl", "a"));
  await t.test("the original", async (t) => {
    const original = await buildFleetctl(t);
    if (original === undefined) return;
    for (const host of lab.hosts) host.put(original, "/root/fleetctl");
    await story(t, lab, "/root/fleetctl", "b");
  });
  await t.test("a host that does not accept the open store starts nothing new", async (t) => {
    const [accepting, guarded] = lab.hosts;
    const pinned = (seconds: number) =>
      `[Service]\nExecStart=/bin/sleep ${seconds}\n[X-Fleet]\nMachineID=${guarded.machineId}\n`;
    const isRunning = async (seconds: number) =>
      (await guarded.exec(["pgrep", "-fx", `/bin/sleep ${seconds}`])).code === 0;
    const start = (name: string, seconds: number) => {
      accepting.write(`/root/${name}.service`, pinned(seconds));
      return cluster.agent(accepting, "unit", "start", "--no-block", "--replace", `/root/${name}.service`);
    };
    await start("old", 9001);
    await until("the unit runs", () => isRunning(9001));
    await cluster.configure(guarded, "--allow-unauthenticated-units=false");
    await start("new", 9002);
    await start("old", 9003);
    await until("both are held back", async () => {
      const log = await guarded.must("grep 'held back' /var/log/argosy.log || true");
      return log.includes("new.service") && log.includes("old.service");
    });
    t.same(await Promise.all([9001, 9002, 9003].map(isRunning)), [true, false, false]);
    guarded.write("/root/third.service", unit);
    const refusal = /no unit is started.*--allow-unauthenticated-units/;
    t.match((await guarded.exec([executable, "status"])).stdout, refusal);
    t.match(await guarded.exec("fleetctl start /root/third.service"), { code: 1, stderr: refusal });
  });
});

test("fleetctl on a host without systemd", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(1, { init: "reaper" });
  t.teardown(() => lab.down());
  const host = lab.host(1);
  const fleetctl = (...words: string[]) =>
    host.exec(["bash", "-c", `exec -a fleetctl ${executable} ${words.join(" ")}`]);
  host.spawn(`exec ${executable} run --data-dir /var/lib/argosy --network off`, "/dev/null");
  await until("fleetctl reaches the agent", async () =>
    /[0-9a-f]{8}/.test((await fleetctl("list-machines")).stdout),
  );
  host.write("/root/talk.service", '[Service]\nExecStart=/bin/sh -c "echo hello; exec sleep infinity"\n');
  t.match(await fleetctl("start", "/root/talk.service"), {
    code: 0,
    stdout: /Unit talk\.service launched on/,
  });
  t.match(await fleetctl("status", "talk"), { code: 0, stdout: /Loaded: loaded[\s\S]*Active: active/ });
  await until("its line is in the log", async () => /hello/.test((await fleetctl("journal", "talk")).stdout));
  t.match(await fleetctl("destroy", "talk"), { code: 0 });
});

async function story(t: Test, lab: Lab, program: string, prefix: string): Promise<void> {
  for (const [number, host] of lab.hosts.entries()) {
    const name = `${prefix}${number}.service`;
    host.write(`/root/${name}`, unit);
    const began = performance.now();
    const said = await host.must(`${program} start /root/${name}`);
    t.comment(`start to active: ${Math.round(performance.now() - began)} ms`);
    t.match(said, `Unit ${name} launched on `);
  }
  const name = `${prefix}0.service`;
  const at = await hostOf(lab, name);
  const pid = () => at.must(`systemctl show --property=MainPID ${name}`);
  const first = await pid();
  await at.must(`${program} restart ${name}`);
  t.not(await pid(), first, "restart makes a new process");
  t.match(await at.must(`${program} status ${name}`), /Loaded: loaded[\s\S]*Active: active/);
  t.match(await at.must(`${program} list-units --no-legend`), `${name}\t`);
  if (program === "fleetctl") {
    // Only the command is told to end, and takes what speaks for it along.
    t.equal((await at.exec(`timeout 1 ${program} journal -f ${name}`)).code, 124);
    await until("nobody follows the log any more", async () => {
      return (await at.exec(["pgrep", "-x", "journalctl"])).code !== 0;
    });
  }
  await at.must(`${program} stop ${name}`);
  t.match((await at.exec(`${program} status ${name}`)).code, 3, "as systemctl's");
  await at.must(`${program} destroy ${prefix}0 ${prefix}1 ${prefix}2`);
}

function hostOf(lab: Lab, name: string): Promise<Host> {
  return until(`${name} is active on a host`, async () => {
    for (const host of lab.hosts)
      if ((await host.exec(`systemctl is-active ${name}`)).code === 0) return host;
    return undefined;
  });
}
