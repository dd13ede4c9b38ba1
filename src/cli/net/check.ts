/** `agent net check`: whether every other host answers through the overlay, how fast, with which sizes, and what to do where one does not. */

import { escaping } from "../../base/printable.ts";
import type { LeaseReport, PeerCheck } from "../../network/api/network.ts";
import { peersPerCheckMax } from "../../network/api/network-request.ts";
import { addressBytes, isWithin } from "../../network/core/address.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { table } from "../table.ts";
import { type HostNames, hostNames } from "./host-names.ts";
import { show } from "./output.ts";

/** Above so many peers, those without a finding are only counted. */
const rowsMax = 50;

/** 1 if containers here and there cannot talk as they should. */
export const handleCheck: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const names = await hostNames(client);
  const subnets = await peersOf(client, given.list("peer"), names);
  terminal.progress?.(`Probing ${subnets.length} subnets`);
  let checks = await check(client, subnets, given);
  const spoilt = checks.filter(({ state }) => state === "checksum").map(({ subnet }) => subnet);
  if (given.flag("fix") && spoilt.length > 0) {
    const again = await check(client, spoilt, given, { offloadOff: true });
    terminal.complain(
      "disabled checksum offload on the overlay device until it is recreated, for example at reboot",
    );
    checks = checks.map((before) => again.find(({ subnet }) => subnet === before.subnet) ?? before);
  }
  if (checks.length === 0) await assertWell(client);
  show(checks, () => screen(checks, names), given, terminal);
  return checks.some(({ state }) => ["unreachable", "mtu", "checksum"].includes(state)) ? 1 : 0;
};

/** A host that has no way to the others finds none of them; that is not the same as being alone. */
async function assertWell(client: ApiClient): Promise<void> {
  const { problem } = await client.call("GET /argosy/v1/network");
  if (problem !== null) throw failure(`cannot reach other hosts: ${problem}`);
}

/** Subnets of the others: of all, or of those that hold one of the addresses, or have it outside of the overlay. */
async function peersOf(client: ApiClient, wanted: readonly string[], names: HostNames): Promise<string[]> {
  const leases = await client.call("GET /argosy/v1/network/leases");
  const others = leases.filter(({ self }) => !self);
  const subnetsOf = ({ subnet, subnet6 }: LeaseReport): string[] => [subnet, ...(subnet6 ? [subnet6] : [])];
  if (wanted.length === 0) return others.flatMap(subnetsOf);
  return wanted.flatMap((text) => {
    const isOf = (lease: LeaseReport): boolean =>
      lease.publicIp === text ||
      names.get(lease.publicIp) === text ||
      subnetsOf(lease).some((subnet) => isWithin(text, subnet));
    const found = others.filter(isOf);
    if (found.length > 0) return found.flatMap(subnetsOf);
    if (addressBytes(text) === null)
      throw usageError(
        `"${text}" is not an IP address or the name of another host; run agent net leases to list them`,
      );
    throw failure(`no other host has the address ${text}; run agent net leases to list the hosts' addresses`);
  });
}

async function check(
  client: ApiClient,
  subnets: readonly string[],
  given: Arguments,
  more: object = {},
): Promise<PeerCheck[]> {
  const checks: PeerCheck[] = [];
  const port = Number(given.text("port"));
  if (!(port > 0 && port < 65536)) throw usageError(`--port: "${given.text("port")}" is not a port`);
  for (let at = 0; at < subnets.length || at === 0; at += peersPerCheckMax) {
    const portion = subnets.slice(at, at + peersPerCheckMax);
    const body = { subnets: portion, port, ...more };
    checks.push(...(await client.call("POST /argosy/v1/network/check", { body })));
  }
  return checks;
}

function screen(checks: readonly PeerCheck[], names: HostNames): string {
  if (checks.length === 0) return "no other hosts have joined the overlay yet\n";
  const shown = checks.length > rowsMax ? checks.filter(({ state }) => state !== "ok") : checks;
  const rows = shown.map(({ subnet, publicIp, state, roundTripMs, pathMtu }) => [
    subnet,
    publicIp,
    state,
    roundTripMs === null ? "" : `${roundTripMs.toFixed(2)} ms`,
    pathMtu === null ? "" : String(pathMtu),
    names.get(publicIp) ?? "",
  ]);
  const good = checks.length - shown.length;
  return [
    shown.length > 0 ? table(["SUBNET", "PUBLIC IP", "STATE", "ROUND TRIP", "MTU", "HOST"], rows) : "",
    good > 0 ? `${good} hosts are ok\n` : "",
    ...advices(shown, names),
  ].join("");
}

/** Each advice once, with whom it is about. */
function advices(checks: readonly PeerCheck[], names: HostNames): string[] {
  const about = new Map<string, string[]>();
  for (const { advice, publicIp } of checks)
    if (advice !== null) about.set(advice, [...(about.get(advice) ?? []), names.get(publicIp) ?? publicIp]);
  return [...about].map(([advice, hosts]) => {
    const more = hosts.length > 3 ? ` and ${hosts.length - 3} more` : "";
    return escaping`${hosts.slice(0, 3).join(", ")}${more}: ${advice}\n`;
  });
}
