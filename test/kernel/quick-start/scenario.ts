/**
 * The README's quick start for one host, and the work of the following days, on a stock Debian 13 guest. Lab hosts cannot be further
 * servers: their clocks run in real time, so they take an emulated host for failed whenever it is busy.
 */
import { readFileSync, writeFileSync } from "node:fs";
import tap from "tap";
import { Lab } from "../../lab/hosts.ts";
import { imagesSkipReason } from "../../lab/images.ts";
import { cacheDir } from "../image.ts";
import { buildDisk, subnet } from "./disk.ts";
import { startPebble, startRegistry } from "./internet.ts";
import { quickStartSteps, siteNames, type Variant, type World } from "./steps.ts";
import { VirtualHost } from "./virtual-host.ts";

/** Provides what the README takes for granted: the executable, DNS names, a registry and a CA. */
async function prepare(disk: string, lab: Lab, guest: VirtualHost): Promise<World> {
  const internet = lab.host(1);
  const addNames = `echo ${guest.ip} ${Object.values(siteNames).join(" ")} >>/etc/hosts`;
  // No resolver listens there, so no query leaves the lab.
  await internet.must(`${addNames}; rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf`);
  const useRegistry = await startRegistry(internet);
  const { roots, directoryUrl, siteRoot } = await startPebble(internet);
  await guest.booted();
  await guest.installAgent();
  await guest.run(`${addNames}; ${useRegistry}`);
  const files = {
    "pebble.pem": roots,
    "site-root.pem": siteRoot,
    ".ssh/id_ed25519": readFileSync(`${disk}/key`, "utf8"),
    ".ssh/known_hosts": readFileSync(`${disk}/known_hosts`, "utf8"),
  };
  for (const [path, text] of Object.entries(files)) await guest.run(`umask 077; cat >${path}`, text);
  return { internet, guest, acmeDirectory: directoryUrl };
}

export function testQuickStart(variant: Variant): void {
  const { security, runtime } = variant;
  tap.setTimeout(0);
  tap.test(`the quick start on Debian 13 with ${security} and ${runtime}`, { timeout: 0 }, async (t) => {
    const problem = await imagesSkipReason();
    if (problem) throw new Error(problem);
    const disk = await buildDisk(security);
    const logs = `${cacheDir}/${security}-${runtime}`;
    const accelerator = process.env.TEST_ACCELERATOR === "kvm" ? "kvm" : "tcg";
    await using lab = await Lab.up(1, { subnet });
    await using guest = await VirtualHost.start(
      { disk, security, accelerator, consolePath: `${logs}/console.log` },
      lab,
    );
    await quickStartSteps(variant, await prepare(disk, lab, guest)).run(t);
    const { stdout } = await guest.exec("journalctl --no-pager; cat /var/log/audit/audit.log");
    writeFileSync(`${logs}/journal.log`, stdout);
    t.comment(`the guest's logs are in ${logs}`);
  });
}
