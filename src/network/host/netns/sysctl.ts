/** Settings under /proc/sys/net, which are those of the calling thread's network namespace. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { readOrEmpty } from "../../../host/read-file.ts";
import type { Family } from "../../core/address.ts";

const root = "/proc/sys/net";

/** Sets a value unless it is that already. False where there is no such setting, or it may not be changed, as in some containers. */
export function setNetSysctl(name: string, value: string): boolean {
  const path = `${root}/${name}`;
  try {
    if (readFileSync(path, "utf8").trim() !== value) writeFileSync(path, value);
    return true;
  } catch {
    return false;
  }
}

/**
 * Lets the host pass packets on. False if that is not possible. A host that forwards IPv6 no longer listens to routers, and would lose its
 * own default route after a while; so interfaces that have listened are told to go on.
 */
export function enableForwarding(family: Family): boolean {
  if (family === "ipv4") return setNetSysctl("ipv4/ip_forward", "1");
  if (readNetSysctl("ipv6/conf/all/forwarding") === "1") return true;
  for (const name of interfaceNames())
    if (readNetSysctl(`ipv6/conf/${name}/accept_ra`) === "1")
      setNetSysctl(`ipv6/conf/${name}/accept_ra`, "2");
  return setNetSysctl("ipv6/conf/all/forwarding", "1");
}

/**
 * By default, conntrack forgets a connection and its translation after 60 idle seconds once one side has finished sending.
 * This gives it the timeout of an open connection, unless the operator has set another value.
 */
export function keepHalfClosedConnections(): void {
  const prefix = "netfilter/nf_conntrack_tcp_timeout";
  const established = readNetSysctl(`${prefix}_established`);
  if (Number(established) > 60 && readNetSysctl(`${prefix}_close_wait`) === "60")
    setNetSysctl(`${prefix}_close_wait`, established);
}

function readNetSysctl(name: string): string {
  return readOrEmpty(`${root}/${name}`).trim();
}

function interfaceNames(): string[] {
  try {
    return readdirSync(`${root}/ipv6/conf`).filter((name) => name !== "all" && name !== "default");
  } catch {
    return [];
  }
}
