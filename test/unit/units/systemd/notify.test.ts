/** READY=1 arrives at the socket of the service manager, by path and by abstract name. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { openLibc } from "../../../../src/network/host/netlink/libc.ts";
import { notifyReady } from "../../../../src/units/systemd/notify.ts";

const unixFamily = 1;
const datagramType = 2;
const dontWait = 0x40;

test("the service manager is told", async (t) => {
  const libc = await openLibc();
  // The address of a socket has room for 107 bytes, and a clone of this repository may lie deep.
  const directory = mkdtempSync(join(tmpdir(), "argosy-notify-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  for (const path of [join(directory, "notify"), `@argosy-notify-${process.pid}`]) {
    const fd = libc.socket(unixFamily, datagramType, 0);
    t.teardown(() => libc.close(fd));
    const address = Buffer.from(`\x01\0${path.replace(/^@/, "\0")}${path.startsWith("@") ? "" : "\0"}`);
    t.equal(libc.bind(fd, address, address.length), 0, path);
    await notifyReady(silent, path);
    const received = Buffer.alloc(100);
    const length = libc.recv(fd, received, received.length, dontWait);
    t.equal(received.toString("latin1", 0, Math.max(0, length)), "READY=1");
  }
});

test("a manager that is gone is a warning", async (t) => {
  const warnings: object[] = [];
  const logger = { ...silent, warn: (fields: object) => void warnings.push(fields) };
  await notifyReady(logger, "/nowhere/notify");
  t.match(warnings, [{ path: "/nowhere/notify", error: /errno 2/ }]);
  await notifyReady(logger, "");
  t.equal(warnings.length, 1, "nobody listens: nothing to do");
});
