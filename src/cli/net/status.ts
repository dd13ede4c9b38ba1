/** `agent net status` and `agent net leases`. */

import { escaping, printable } from "../../base/printable.ts";
import type { HostReport, LeaseReport, NetworkReport } from "../../network/api/network.ts";
import type { PacketPath } from "../../network/core/udp-tunnel/offloads.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { columns } from "../table.ts";
import { type HostNames, hostNames } from "./host-names.ts";
import { show } from "./output.ts";

/** 1 while something is missing or wrong, so that scripts can wait for the network. */
export const handleNetStatus: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const report = await client.call("GET /argosy/v1/network");
  show(report, hostScreen, given, terminal);
  const isWell = ({ subnet, problem }: NetworkReport): boolean => subnet !== null && problem === null;
  return [report, ...report.others].every(isWell) ? 0 : 1;
};

/** Names are of interest where there are several. */
function hostScreen(report: HostReport): string {
  if (report.others.length === 0) return statusScreen(report);
  const named = (one: NetworkReport): string =>
    `${"name".padEnd(9)}  ${printable(one.name)}\n${statusScreen(one)}`;
  return [report, ...report.others].map(named).join("\n");
}

function statusScreen(report: NetworkReport): string {
  const { network, backend, subnet, subnet6, publicIp, device, mtu, peers, problem } = report;
  const on = device === null ? "" : ` on ${device}`;
  const waiting = network !== null && problem === null ? "none yet; acquiring a lease" : null;
  const rows: [name: string, value: string | null][] = [
    ["problem", problem],
    ["network", network && `${network}, ${backend}`],
    ["subnet", subnet === null ? waiting : `${subnet}${on}`],
    ["", subnet6],
    ["MTU", mtu === null ? null : String(mtu)],
    ["path", report.packetPath ? describePath(report.packetPath) : null],
    ["public IP", publicIp],
    ["peers", subnet && String(peers)],
  ];
  const lines = rows
    .filter(([, value]) => value !== null)
    .map(([name, value]) => escaping`${name.padEnd(9)}  ${value!}\n`);
  return lines.length > 0 ? lines.join("") : "the overlay is disabled on this host\n";
}

function describePath({ mode, offloads }: PacketPath): string {
  if (mode === "single") return "one packet per system call";
  return `batched, ${offloads.length > 0 ? `with ${offloads.join(", ")}` : "without offloads"}`;
}

export const handleLeases: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const leases = await client.call("GET /argosy/v1/network/leases");
  const names = await hostNames(client);
  show(leases, () => leaseScreen(leases, names), given, terminal);
  return 0;
};

function leaseScreen(leases: readonly LeaseReport[], names: HostNames): string {
  if (leases.length === 0) return "no leases\n";
  const isOne = leases.every(({ network }) => network === leases[0]!.network);
  return columns<LeaseReport>(leases, {
    ...(!isOne && { NETWORK: ({ network }) => network }),
    SUBNET: ({ subnet, subnet6 }) => (subnet6 === null ? subnet : `${subnet} ${subnet6}`),
    "PUBLIC IP": ({ publicIp }) => publicIp,
    BACKEND: ({ backend }) => backend,
    HOST: ({ publicIp }) => names.get(publicIp),
    REMARK: ({ self, reservation }) =>
      [self && "this host", reservation && "reserved"].filter(Boolean).join(", "),
  });
}
