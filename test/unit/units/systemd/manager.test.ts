import { test } from "tap";
import type { DbusConnection } from "../../../../src/units/systemd/dbus/connection.ts";
import { SystemdManager } from "../../../../src/units/systemd/manager.ts";

test("jobs leave nothing behind, and end with the connection", async (t) => {
  const closeListeners: (() => void)[] = [];
  let signal = (_message: object): void => {};
  let jobs = 0;
  const connection = {
    call: async () => [`/job/${++jobs}`],
    onSignal: (listener: typeof signal) => {
      signal = listener;
    },
    onClose: (listener: () => void) => closeListeners.push(listener),
  } as unknown as DbusConnection;
  const listener = { unitChanged() {}, jobRemoved() {}, reloaded() {} };
  const manager = new SystemdManager({ connection, listener });
  for (let i = 1; i <= 20; i++) {
    const job = manager.stopAndWait("a.service");
    await new Promise((resolve) => setImmediate(resolve));
    signal({ member: "JobRemoved", body: () => [i, `/job/${i}`, "a.service", "done"] });
    t.equal(await job, "done");
  }
  t.equal(closeListeners.length, 1);
  const open = [manager.startAndWait("b.service"), manager.stopAndWait("c.service")];
  await new Promise((resolve) => setImmediate(resolve));
  for (const close of closeListeners) close();
  const ends = await Promise.allSettled(open);
  t.strictSame(
    ends.map((end) => end.status === "rejected" && end.reason.code),
    ["dbus.closed", "dbus.closed"],
  );
});

test("requests that systemd merges into one job all get its result", async (t) => {
  let signal = (_message: object): void => {};
  const connection = {
    call: async () => ["/job/1"],
    onSignal: (listener: typeof signal) => {
      signal = listener;
    },
    onClose() {},
  } as unknown as DbusConnection;
  const listener = { unitChanged() {}, jobRemoved() {}, reloaded() {} };
  const manager = new SystemdManager({ connection, listener });
  const results = [];
  const stop = () => void manager.stopAndWait("a.slice").then((result) => results.push(result));
  stop();
  stop();
  await new Promise((resolve) => setImmediate(resolve));
  // This one reads its response after the signal.
  stop();
  signal({ member: "JobRemoved", body: () => [1, "/job/1", "a.slice", "done"] });
  await new Promise((resolve) => setImmediate(resolve));
  t.strictSame(results, ["done", "done", "done"]);
});
