/**
 * docs/guide/disaster-recovery.md, run as it stands: every command of the page with dist/agent, each host a loopback address with a directory of its own
 * (test/support/drill). What is in comments on the page happens to the hosts, or must be true by then. Each drill runs twice: as written, and as the page says for a cluster
 * with client certificates and auth.
 */
import tap from "tap";
import { authority } from "../support/certificates.ts";
import { executableMissing } from "../support/drill/host.ts";
import { readDrills } from "../support/drill/page.ts";
import { DrillWorld } from "../support/drill/world.ts";

const drills = readDrills(new URL("../../docs/guide/disaster-recovery.md", import.meta.url));

tap.equal(drills.length, 7, "drills on the page");
tap.jobs = 2;
for (const isSecured of [false, true]) {
  for (const [at, { title, steps }] of drills.entries()) {
    tap.test(isSecured ? `${title}, with TLS and auth` : title, { skip: executableMissing }, async (t) => {
      const prefix = `127.${(isSecured ? 120 : 100) + at}.${process.pid % 250}`;
      const world = new DrillWorld(prefix, isSecured ? authority(t) : null);
      t.teardown(() => world.close());
      for (const step of steps) await world.take(step);
      t.pass(`${steps.length} steps`);
    });
  }
}
