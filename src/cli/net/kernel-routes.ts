/** What /proc tells of the main routing table, without netlink and without an agent. */
import { readFile } from "node:fs/promises";
import { formatIpv4, Ipv4 } from "../../network/core/ipv4.ts";
import { previousSubnets } from "../../network/core/subnet-env.ts";

/** Whether a gateway is asked for the subnet that this text of subnet.env names: then another host has leased it since. */
export async function isRoutedElsewhere(subnetEnv: string): Promise<boolean> {
  const subnet = previousSubnets(subnetEnv)?.subnet;
  const table = await readFile("/proc/net/route", "utf8").catch(() => "");
  return subnet !== undefined && gatewayed(table).has(`${formatIpv4(subnet.address)}/${subnet.length}`);
}

/** Destinations that are reached through a gateway. Columns: interface, destination, gateway, flags, ..., mask at 7; addresses byte by byte. */
export function gatewayed(table: string): ReadonlySet<string> {
  const found = new Set<string>();
  for (const line of table.split("\n").slice(1)) {
    const columns = line.trim().split(/\s+/);
    const [, destination, gateway] = columns;
    const mask = columns[7];
    if (!destination || !mask || gateway === "00000000") continue;
    const length = [...BigInt(`0x${mask}`).toString(2)].filter((bit) => bit === "1").length;
    found.add(`${formatIpv4(Ipv4(Buffer.from(destination, "hex").readUInt32LE()))}/${length}`);
  }
  return found;
}
