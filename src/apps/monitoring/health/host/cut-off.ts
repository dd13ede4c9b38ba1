/** Stops the traffic of cut-off members on this host. Every host does so, because the faulty one may be unable to. */
import type { Clock, Logger } from "../../../../base/ports.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { familyOf } from "../../../../network/core/address.ts";
import { cutOffTable } from "../../../../network/core/firewall/service-table.ts";
import { Nft } from "../../../../network/host/nft/nft.ts";
import { isRoutable } from "../../../rollout/controller/core/traffic/traffic.ts";

/** The addresses expire, so that a host whose agent has stopped does not block a member for ever. */
const lifetimeSeconds = 90;
const renewMs = 30_000;

function scriptFor(addresses: readonly string[]): string {
  const table = `table ${cutOffTable.family} ${cutOffTable.name}`;
  const removal = `add ${table}\ndelete ${table}\n`;
  if (addresses.length === 0) return removal;
  const families = [...Map.groupBy(addresses, familyOf)].map(([family, members]) => {
    const ip = family === "ipv4" ? "ip" : "ip6";
    const elements = members.map((address) => `${address} timeout ${lifetimeSeconds}s`).join(", ");
    // A reset makes clients reconnect at once, in place of waiting for a timeout.
    return `set ${ip}_members { type ${family}_addr; flags timeout; elements = { ${elements} }; }
chain ${ip}_forward {
  type filter hook forward priority -80;
  ${ip} saddr @${ip}_members drop
  ${ip} daddr @${ip}_members meta l4proto tcp reject with tcp reset
  ${ip} daddr @${ip}_members drop
}`;
  });
  return `${removal}${table} {\n${families.join("\n")}\n}\n`;
}

/** Wake the returned loop when the addresses may have changed. `hasTable`: an earlier agent has left one. */
export function enforceCutOff(
  { hasTable }: { readonly hasTable: boolean },
  modules: { addresses: () => readonly string[]; signal: AbortSignal; clock: Clock; logger: Logger },
): TaskLoop {
  const nft = new Nft({ commands: new Commands() });
  let mayExist = hasTable;
  const step = async (): Promise<number> => {
    const addresses = [...new Set(modules.addresses().filter(isRoutable))];
    mayExist ||= addresses.length > 0;
    if (mayExist) await nft.applyScript("write the cut-off rules", scriptFor(addresses));
    mayExist = addresses.length > 0;
    return mayExist ? renewMs : Number.POSITIVE_INFINITY;
  };
  return new TaskLoop({ action: "cut off the members on a faulty host", step }, modules);
}
