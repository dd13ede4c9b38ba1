/** Who may speak for a service, and what is believed: its socket is open to every user of the host. */
import { spawn, spawnSync } from "node:child_process";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import tap, { type Test, test } from "tap";
import type { EmbeddedDriver } from "../../../../../src/units/supervisor/host/driver.ts";
import type { ServiceRunner } from "../../../../../src/units/supervisor/host/service-runner.ts";
import { TestHost } from "./test-host.ts";

tap.setTimeout(600_000);

const unit = "speaker.service";
const systemdNotify =
  spawnSync("systemd-notify", ["--version"]).status === 0 ? false : "needs systemd-notify";
const perl = spawnSync("perl", ["-MSocket", "-e", "1"]).status === 0 ? false : "needs perl";

/** Sends its arguments as one message. Then it feeds its watchdog if it is to beat, or goes on as a sleep if it is to stay. */
const speaker = `use Socket;
socket(my $socket, PF_UNIX, SOCK_DGRAM, 0) or die;
my $agent = sockaddr_un($ENV{NOTIFY_SOCKET});
send($socket, join("\\n", @ARGV), 0, $agent) or die;
while ($ENV{BEAT}) { select(undef, undef, undef, 0.2); send($socket, "WATCHDOG=1", 0, $agent); }
exec "/bin/sleep", "100" if $ENV{STAY};
`;

async function open(t: Test): Promise<{ host: TestHost; driver: EmbeddedDriver; script: string }> {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const script = join(host.directory, "speak.pl");
  await writeFile(script, speaker);
  return { host, driver, script };
}

test("a main process that is none of the service's is not signalled", { skip: perl }, async (t) => {
  const { host, driver, script } = await open(t);
  const stranger = spawn("/bin/sleep", ["100"]);
  t.teardown(() => stranger.kill());
  const command = `/usr/bin/env perl ${script} READY=1 MAINPID=${stranger.pid} STATUS=here`;
  await driver.load(unit, `[Service]\nType=notify\nEnvironment=STAY=1\nExecStart=${command}\n`, false);
  await driver.start(unit, 1);
  await host.eventually("it is ready", () => driver.supervisor.stateOf(unit).sub === "running");
  await driver.stop(unit);
  t.equal(driver.supervisor.stateOf(unit).active, "inactive");
  t.equal(stranger.exitCode ?? stranger.signalCode, null, "it lives");
});

test("NotifyAccess=all means all processes of the service", { skip: perl }, async (t) => {
  const { host, driver, script } = await open(t);
  const child = `STAY=1 perl ${script} READY=1; exit 1`;
  const lines = `Type=notify\nNotifyAccess=all\nExecStart=/bin/sh -c 'while [ ! -e ${script}.go ]; do sleep 0.02; done; ${child}'`;
  await driver.load(unit, `[Service]\n${lines}\n`, false);
  await driver.start(unit, 1);
  const sockets = join(host.directory, "run", "sockets");
  await host.eventually("it listens", async () => (await readdir(sockets)).length > 0);
  const [socket] = await readdir(sockets);
  const environment = { ...process.env, NOTIFY_SOCKET: join(sockets, socket!) };
  t.equal(spawnSync("perl", [script, "READY=1", "STATUS=stranger"], { env: environment }).status, 0);
  await writeFile(`${script}.go`, "");
  await host.eventually("it is ready", () => driver.supervisor.stateOf(unit).sub === "running");
  const { details } = driver.supervisor.unit(unit)!.runner as ServiceRunner;
  t.equal(details.data.statusText, "", "the stranger was not heard");
  await driver.unload(unit);
});

test("descriptors that come with a message are not kept", { skip: systemdNotify }, async (t) => {
  const { host, driver } = await open(t);
  const before = (await readdir("/proc/self/fd")).length;
  // Each of them sends a pipe along and waits five seconds for its end.
  const script =
    "for i in 1 2 3 4 5 6 7 8 9; do systemd-notify STATUS=$i; done; systemd-notify --ready; sleep 100";
  const lines = `Type=notify\nNotifyAccess=all\nExecStart=/bin/sh -c '${script.replace("$i", "$$i")}'`;
  await driver.load(unit, `[Service]\n${lines}\n`, false);
  await driver.start(unit, 1);
  await host.eventually("it is ready", () => driver.supervisor.stateOf(unit).sub === "running");
  t.ok((await readdir("/proc/self/fd")).length < before + 9);
  await driver.unload(unit);
});

test("a watchdog hears what was said while the agent stood still", { skip: perl }, async (t) => {
  const { host, driver, script } = await open(t);
  const lines = `Type=notify\nWatchdogSec=4\nEnvironment=BEAT=1\nExecStart=/usr/bin/env perl ${script} READY=1`;
  await driver.load(unit, `[Service]\n${lines}\n`, false);
  await driver.start(unit, 1);
  await host.eventually("it is ready", () => driver.supervisor.stateOf(unit).sub === "running");
  // Where timers are the next thing that the event loop looks at.
  await new Promise((resolve) => setImmediate(resolve));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4_500);
  await new Promise((resolve) => setTimeout(resolve, 1));
  t.equal(driver.supervisor.stateOf(unit).sub, "running");
  await driver.unload(unit);
});
