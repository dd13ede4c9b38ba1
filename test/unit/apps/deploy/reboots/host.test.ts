/** A host's part of a reboot. */
import { statSync } from "node:fs";
import { test } from "tap";
import { blockingInhibitor, lockHolders } from "../../../../../src/apps/deploy/reboots/core/host-facts.ts";
import { OwnReboot } from "../../../../../src/apps/deploy/reboots/shell/own-reboot.ts";
import { hasNewKernel } from "../../../../../src/apps/replicas/driver/host/needs-reboot.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

function host(t, given) {
  const clock = new VirtualClock();
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const state = { turn: "ordered", reboots: 0, ...given, pass: () => clock.pass(5000, 500) };
  new OwnReboot({
    turn: () => state.turn,
    localObstacle: async () => state.local,
    quorumObstacle: async () => state.quorum,
    async reboot() {
      if (!state.refusal) state.reboots++;
      return state.refusal;
    },
    report: (waitsFor) => Object.assign(state, { waitsFor }),
    setLeaving: (isLeaving) => Object.assign(state, { isLeaving }),
    signal: stop.signal,
    clock,
    logger: silent,
  });
  return state;
}

test("an order waits for a package upgrade, and then needs the quorum again", async (t) => {
  const state = host(t, { local: "apt" });
  await state.pass();
  t.same([state.reboots, state.waitsFor, state.isLeaving], [0, "apt", true]);
  await Object.assign(state, { local: undefined, quorum: "h2 is down" }).pass();
  t.same([state.reboots, state.waitsFor], [0, "h2 is down"]);
  await Object.assign(state, { quorum: undefined, refusal: "denied" }).pass();
  t.same([state.reboots, state.waitsFor], [0, "denied"]);
  await Object.assign(state, { refusal: undefined }).pass();
  await Object.assign(state, { turn: null }).pass();
  t.same([state.reboots, state.waitsFor, state.isLeaving], [1, undefined, true]);
});

test("a host reboots neither before the order nor after a cancellation", async (t) => {
  const state = host(t, { turn: "draining" });
  await state.pass();
  await Object.assign(state, { turn: "ordered", local: "apt" }).pass();
  await Object.assign(state, { turn: null, local: undefined }).pass();
  t.same([state.reboots, state.waitsFor, state.isLeaving], [0, undefined, false]);
});

test("only locks that are held and inhibitors that block count", async (t) => {
  const locks = `1: POSIX  ADVISORY  WRITE 812 fe:01:1311 0 EOF
1: -> POSIX  ADVISORY  WRITE 900 fe:01:1311 0 EOF
2: FLOCK  ADVISORY  READ 77 00:19:5 0 EOF
3: POSIX  ADVISORY  WRITE 812 fe:01:1312 0 EOF
`;
  t.same(lockHolders(locks), [812]);
  const rows = [
    ["shutdown", "Unattended Upgrades Shutdown", "Stop ongoing upgrades", "delay", 0, 500],
    ["sleep", "player", "playing", "block", 0, 600],
  ];
  t.equal(blockingInhibitor({ data: [rows] }), undefined);
  rows.push(["sleep:shutdown", "APT", "APT is installing or removing packages", "block", 0, 812]);
  t.match(blockingInhibitor({ data: [rows] }), "APT inhibits the shutdown");
  t.equal(blockingInhibitor(null), undefined);
});

test("a new kernel asks for one reboot, even if it is never booted", async (t) => {
  const directory = t.testdir({
    "vmlinuz-6.1.0-9-amd64": "",
    "vmlinuz-6.1.0-28-amd64": "",
    "config-7.0": "",
  });
  const installedAt = statSync(`${directory}/vmlinuz-6.1.0-28-amd64`).ctimeMs;
  const boot = { kernel: "6.1.0-9-amd64", startedAt: installedAt - 60_000, now: installedAt + 60_000 };
  t.ok(hasNewKernel(directory, boot));
  t.notOk(hasNewKernel(directory, { ...boot, startedAt: installedAt + 30_000 }));
  t.notOk(hasNewKernel(directory, { ...boot, kernel: "6.12.43+deb13-amd64" }));
  t.notOk(hasNewKernel(directory, { ...boot, now: installedAt - 30_000 }), "the clock was wrong");
  t.notOk(hasNewKernel(`${directory}/absent`, boot));
});
