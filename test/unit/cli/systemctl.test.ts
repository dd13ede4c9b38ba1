/** `systemctl` and `journalctl` on a host without systemd: words and exit codes as systemd 252 gives them, from real units. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Test, test } from "tap";
import { findLogs } from "../../../src/cli/compat/journalctl/unit-log.ts";
import { frontFor } from "../../../src/cli/fronts.ts";
import type { EmbeddedDriver } from "../../../src/units/supervisor/host/driver.ts";
import { TestHost } from "../units/supervisor/host/test-host.ts";
import { call, type Seen } from "./fake-terminal.ts";

const units = {
  "web.service":
    "[Unit]\nDescription=Web\n[Service]\nExecStart=/bin/sh -c 'echo hello; echo again; exec sleep 1000'\nExecReload=/bin/echo reloaded\n",
  "bad.service": "[Service]\nExecStart=/bin/sh -c 'exit 7'\nType=oneshot\n",
  "friend.service":
    "[Unit]\nReloadPropagatedFrom=web.service\nRefuseManualStop=yes\n[Service]\nExecStart=/bin/sleep 1000\nExecReload=/bin/echo too\n",
  "tick.timer": "[Timer]\nOnCalendar=2199-01-01\nUnit=web.service\n",
};

type Run = (line: string) => Promise<Seen>;

async function host(t: Test): Promise<{ run: Run; driver: EmbeddedDriver; directory: string }> {
  const place = await TestHost.open(t);
  const { driver } = await place.probe();
  driver.listen(() => {});
  t.teardown(() => driver.close());
  for (const [name, text] of Object.entries(units)) await driver.load(name, text, false);
  const run: Run = async (line) => {
    const [name, ...words] = line.split(" ");
    return call(words, { ARGOSY_RUN: place.directory }, { front: await frontFor(name!)() });
  };
  return { run, driver, directory: place.directory };
}

test("states, actions and logs", async (t) => {
  const { run, driver, directory } = await host(t);
  const check = async (
    line: string,
    code: number,
    out: string | RegExp,
    err: string | RegExp = "",
  ): Promise<void> => {
    const seen = await run(line);
    t.match(seen, { code, out, err }, line);
  };
  await check("systemctl is-active web", 3, "inactive\n");
  await check("systemctl start web.service", 0, "");
  await check("systemctl is-active web bad", 0, "active\ninactive\n");
  await check("systemctl is-enabled web", 1, "linked-runtime\n");
  await check(
    "systemctl show --property=ActiveState,SubState web",
    0,
    "ActiveState=active\nSubState=running\n",
  );
  await check("systemctl show -p ActiveState --value nope", 0, "inactive\n");
  await check("systemctl start bad", 1, "", /^Job for bad.service failed/);
  await check("systemctl is-failed bad", 0, "failed\n");
  await check(
    "systemctl status -l bad",
    3,
    /^× bad.service\n {5}Loaded: loaded .*linked-runtime.*\n {5}Active: failed \(Result: exit-code\) since .* ago\n {3}Main PID: \(code=exited, status=7\/NOTRUNNING\)/,
  );
  await check("systemctl reset-failed bad", 0, "");
  await check("systemctl is-failed bad", 1, "inactive\n");
  await check("systemctl start friend", 0, "");
  await check("systemctl stop friend", 1, "", /Operation refused/);
  await check("systemctl reload web", 0, "");
  await check("systemctl reload bad", 1, "", /reload is not applicable/);
  await check("systemctl start nope", 5, "", "Failed to start nope.service: Unit nope.service not found.\n");
  await check("systemctl stop nope", 5, "", /not loaded/);
  await check("systemctl status nope", 4, "", "Unit nope.service could not be found.\n");
  await check("systemctl frobnicate web", 1, "", "Unknown command verb frobnicate.\n");
  await check("systemctl cat web", 0, /^# .*\/web.service\n\[Unit\]\nDescription=Web\n/);
  await check("systemctl --no-legend --plain list-units web*", 0, "web.service loaded active running Web\n");
  await check("systemctl start tick.timer", 0, "");
  await check(
    "systemctl list-timers --no-pager",
    0,
    /Tue 2199-01-01 00:00:00 \S+ +n\/a +tick.timer +web.service\n/,
  );
  await check("systemctl --no-legend list-timers tick*", 0, /tick.timer/);
  const pid = (await run("systemctl show -p MainPID --value web")).out;
  await check("systemctl restart web", 0, "");
  t.not((await run("systemctl show -p MainPID --value web")).out, pid);
  t.ok((await driver.inventory()).find(({ name }) => name === "web.service")?.launched);

  for (let tries = 0; !/again\n.*again\n/s.test((await run("journalctl -u web -o cat")).out); tries++) {
    if (tries > 500) throw new Error("the log never came");
    await sleep(10);
  }
  await check("journalctl --unit web.service --no-pager -n 1 -o cat", 0, "again\n");
  await check("journalctl -u web -n 1", 0, /^[A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d \S+ sh\[\d+\]: again\n$/);
  const { out } = await run("journalctl -u web -n 1 --output json");
  t.match(JSON.parse(out), { MESSAGE: "again", _SYSTEMD_UNIT: "web.service", SYSLOG_IDENTIFIER: "sh" });
  await check("journalctl -u nope", 0, "-- No entries --\n");
  await check("journalctl -u web --until yesterday", 0, "-- No entries --\n");
  await check("journalctl -u web -o xml", 1, "", /Unknown output format/);
  await check(
    "systemctl status web",
    0,
    /Active: active \(running\) since.*Main PID: \d+ \((sh|sleep)\)\n\n.*: again\n$/s,
  );
  const [log] = await findLogs(["web.service"], { ARGOSY_RUN: directory });
  await log!.all();
  await run("systemctl reload web");
  let more: string[] = [];
  for (let tries = 0; more.length === 0 && tries < 500; tries++) {
    await sleep(10);
    more = (await log!.more()).map(({ text }) => text);
  }
  t.strictSame(more, ["reloaded"], "what journalctl -f waits for");
  await check("systemctl stop web", 0, "");
  await driver.close();
  await check("systemctl is-active web", 1, "", /embedded supervisor is not responding/);
  await check("journalctl -u web -n 1 -o cat", 0, "reloaded\n", "");
});
