/**
 * Runs the commands of docs/guide/compat/recovery.md with dist/agent, each host a loopback address with its own directory. The page
 * runs twice: as written, and with client certificates and authentication. A procedure continues on the cluster of the previous one.
 * test/lab/recovery.ts covers clusters created by `agent init`.
 */
import tap from "tap";
import { authority } from "../support/certificates.ts";
import { executableMissing } from "../support/drill/host.ts";
import { readDrills } from "../support/drill/page.ts";
import { DrillWorld } from "../support/drill/world.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";

const drills = readDrills(new URL("../../docs/guide/compat/recovery.md", import.meta.url));

tap.equal(drills.length, 7, "procedures on the page");
tap.jobs = 2;
for (const isSecured of [false, true]) {
  const skip = executableMissing || (isSecured && onlyInLongRuns);
  tap.test(isSecured ? "with TLS and auth" : "as written", { skip }, async (t) => {
    const prefix = `127.${isSecured ? 120 : 100}.${process.pid % 250}`;
    const world = new DrillWorld(prefix, isSecured ? authority(t) : null);
    t.teardown(() => world.close());
    for (const { title, steps } of drills) {
      await t.test(title, { skip: !t.passing() && "an earlier procedure failed" }, async (t) => {
        for (const step of steps) await world.take(step);
        t.pass(`${steps.length} steps`);
      });
    }
  });
}
