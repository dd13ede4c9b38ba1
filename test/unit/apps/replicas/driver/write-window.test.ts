/** A replica's writable copies become read-only once it is stable. */
import { test } from "tap";
import { WriteWindow } from "../../../../../src/apps/replicas/driver/host/write-window.ts";

function windowOf(kind: string, status: number) {
  const unit = { settings: { files: [{ kind }] }, files: { storedMount: "/run/a/stored" } };
  const calls = [];
  const commands = {
    async run(program, args) {
      calls.push([program, ...args].join(" "));
      return { status };
    },
  };
  const clock = { now: () => 0, at: (_time, wake) => ({ cancel() {}, timer: setImmediate(wake) }) };
  const { promise: ended, resolve } = Promise.withResolvers();
  return { calls, ended, window: new WriteWindow(unit, { commands, clock }, resolve) };
}

test("each stable run closes it once", async (t) => {
  const { window, calls, ended } = windowOf("writable", 0);
  window.update(false);
  t.same(calls, []);
  window.update(true);
  t.ok(window.isClosing);
  t.equal(await ended, true);
  window.update(true);
  t.same([window.isClosing, calls], [false, ["mount -o remount,ro /run/a/stored"]]);
  window.update(false);
  window.update(true);
  t.equal(calls.length, 2, "after a restart");
});

test("a file that stays open for writing keeps the replica from being stable", async (t) => {
  const { window, calls, ended } = windowOf("writable", 32);
  window.update(true);
  t.same([await ended, window.isClosing, calls.length], [false, true, 4]);
});

test("read-only files need nothing", async (t) => {
  const { window, calls } = windowOf("read-only", 0);
  window.update(true);
  t.same([window.isClosing, calls], [false, []]);
});
