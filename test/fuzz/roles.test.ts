/** Binary gRPC requests of every role: the server keeps running, and no key is read or changed beyond the role's permissions. */
import tap, { test } from "tap";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { roleFuzzer, roles } from "./role-fuzzer.ts";
import { fuzz } from "./support.ts";

tap.setTimeout(0);

// Roles share a cluster, except the admin, which can change more than a case resets. The worker is the last, because it adds a host.
for (const names of [["application", "viewer", "operator", "deployer", "metrics", "worker"], ["admin"]]) {
  test(names.join(", "), { skip: notBuilt, timeout: 0 }, async (t) => {
    const cluster = await initializedCluster(t);
    for (const role of names) await t.test(role, { timeout: 0 }, (t) => fuzzRole(t, role, cluster));
  });
}

async function fuzzRole(t, role, cluster) {
  const { runCase, counts } = await roleFuzzer(t, role, cluster);
  const hasKeys = roles[role].read.length > 0;
  await fuzz(hasKeys ? 20 : 5, async (random) => {
    const findings = await runCase(random);
    if (findings.length > 0)
      throw new Error(findings.map(({ kind, detail }) => `${kind}: ${detail}`).join("\n"));
  });
  t.ok(
    hasKeys ? counts.accepted > counts.requests / 20 : counts.accepted === 0,
    `${counts.accepted} of ${counts.requests} requests succeeded`,
  );
  t.equal(counts.changes > 0, roles[role].write.length > 0, `${counts.changes} keys changed`);
}
