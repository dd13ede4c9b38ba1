/** The systemd driver on a real systemd: the conformance suite and the freezer, run inside a host of the lab. */
import tap, { test } from "tap";
import { Lab, skipReason } from "./hosts.ts";

tap.setTimeout(600_000);

const reason = await skipReason();

test("UnitDriver on systemd", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(1, { init: "systemd" });
  t.teardown(() => lab.down());
  for (const file of ["../conformance/systemd-in-host.ts", "freezer-in-host.ts"]) {
    const outcome = await lab.host(1).exec([process.execPath, new URL(file, import.meta.url).pathname]);
    t.equal(outcome.code, 0, outcome.code === 0 ? file : `${outcome.stdout}\n${outcome.stderr}`);
  }
});
