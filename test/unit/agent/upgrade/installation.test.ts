import { test } from "tap";
import { query } from "../../../../src/agent/upgrade/host/installation.ts";

test("only a missing program or exit code 1 means that no package owns the executable", async (t) => {
  t.equal(await query("echo", "argosy: /usr/bin/agent"), "argosy: /usr/bin/agent\n");
  t.equal(await query("sh", "-c", "exit 1"), null);
  t.equal(await query("no-such-package-manager"), null);
  await t.rejects(query("sh", "-c", "echo database is locked >&2; exit 2"), /database is locked/);
  await t.rejects(query("sh", "-c", "kill -KILL $$"), /SIGKILL/);
});
