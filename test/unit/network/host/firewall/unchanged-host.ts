/** Runs in a network namespace of its own, and prints what each check of the firewall ran and repaired. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { mock } from "node:test";
import { parseFirewall } from "../../../../../src/agent/config/firewall.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { desiredRules } from "../../../../../src/network/core/firewall/rules.ts";
import { HostFirewall } from "../../../../../src/network/host/firewall/host-firewall.ts";
import { openLibc } from "../../../../../src/network/host/netlink/libc.ts";
import { NftError } from "../../../../../src/network/host/nft/errors.ts";
import { Nft } from "../../../../../src/network/host/nft/nft.ts";

const runs = mock.method(Commands.prototype, "run").mock;
const firewall = new HostFirewall({ libc: await openLibc(), clock: systemClock });
const rulesOf = (subnet: string) => desiredRules([{ network: "10.5.0.0/16", subnet }], parseFirewall({}));

async function checkAfter(change: () => unknown, subnet = "10.5.34.0/24") {
  // One check repairs, and the next finds nothing wrong.
  for (let i = 0; i < 2; i++) await firewall.keep(rulesOf("10.5.34.0/24"));
  await change();
  runs.resetCalls();
  const { repaired, obstacle, masquerades } = await firewall.keep(rulesOf(subnet));
  return {
    ranNft: runs.callCount() > 0,
    repairs: repaired.length,
    hasObstacle: obstacle !== null,
    masquerades,
  };
}

const nft = (script: string) => () => execFileSync("nft", [script]);
const dropAll = "add table inet x; add chain inet x y { type filter hook forward priority 0; policy drop; }";

async function failToList() {
  nft("add table inet z")();
  const fail = () => Promise.reject(new NftError("nft failed", { code: "nft.failed" }));
  mock.method(Nft.prototype, "tableText", fail, { times: 1 });
  await firewall.keep(rulesOf("10.5.34.0/24"));
}

console.log(
  JSON.stringify({
    nothing: await checkAfter(() => {}),
    forwardingOff: await checkAfter(() => writeFileSync("/proc/sys/net/ipv4/ip_forward", "0")),
    flushed: await checkAfter(nft("flush ruleset")),
    newSubnet: await checkAfter(() => {}, "10.5.35.0/24"),
    otherFirewall: await checkAfter(nft(dropAll)),
    stillThere: await checkAfter(() => {}),
    failedListing: await checkAfter(failToList),
  }),
);
