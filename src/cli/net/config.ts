/** `agent net config get`, `set` and `check`. */

import { nearest } from "../../base/nearest.ts";
import { withoutByteOrderMark } from "../../base/text-file.ts";
import { type NetworkConfig, parseNetworkConfig } from "../../network/core/config.ts";
import { addressCount, formatIpv4, formatPrefix, parsePrefix } from "../../network/core/ipv4.ts";
import { parsePrefix6 } from "../../network/core/ipv6.ts";
import { needsRestart } from "../../network/core/live-config.ts";
import type { IgnoredField } from "../../network/core/options.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure } from "../errors.ts";
import { show } from "../output.ts";
import type { Terminal } from "../terminal.ts";

/** Reads the stored text, or writes `text`. `name` is that of one of the agent's networks; undefined is the first one. */
function configDocument(client: ApiClient, name: string | undefined, text?: string): Promise<string> {
  const method = text === undefined ? "GET" : "PUT";
  return name === undefined
    ? client.document(`${method} /argosy/v1/network/config`, {}, text)
    : client.document(`${method} /argosy/v1/networks/:name/config`, { name }, text);
}

export const handleConfigGet: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const text = await configDocument(client, given.maybe("network"));
  terminal.document(text.endsWith("\n") ? text : `${text}\n`);
  return 0;
};

/**
 * The agent checks the text with the same parser that every host will read it with. Running hosts follow at once, but for those
 * whose subnets it would take away: they keep them until their agents restart, and are parted from the others meanwhile. So
 * that wants --yes.
 */
export const handleConfigSet: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const text = await configText(given.text("json"), terminal);
  const next = parseNetworkConfig(text);
  if (next.ok) for (const field of next.ignored) terminal.complain(warningOf(field));
  const name = given.maybe("network");
  const parted = next.ok ? await partedHosts(client, next.config, name) : [];
  const words = wordsFor(parted);
  if (parted.length > 0 && !given.flag("yes")) {
    throw failure(
      `configuration not changed: ${words.subnets} outside the new configuration. Until its agent restarts, such a host keeps its subnet and ` +
        "cannot reach hosts with new ones; pass --yes to proceed",
    );
  }
  await configDocument(client, name, text);
  const notes: string[] = [];
  if (parted.length > 0)
    notes.push(`${words.subnets} from the old network: restart ${words.restart} (${parted.join(", ")})`);
  if (next.ok && next.config.backend.type === "wireguard")
    notes.push(
      "a host that lacks WireGuard, or has neither nftables nor iptables, now leaves the overlay; check agent net status on each host",
    );
  if (notes.length > 0) terminal.complain(`configuration stored; ${notes.shift()}`);
  for (const note of notes) terminal.complain(note);
  return show(given, terminal, { config: JSON.parse(text), needRestart: parted }, () => "");
};

/** Asks nobody: hosts read a configuration with this same parser. */
export const handleConfigCheck: Handler = async (given, terminal) => {
  const verdict = parseNetworkConfig(await configText(given.text("json"), terminal));
  if (!verdict.ok) throw failure(verdict.problem);
  for (const field of verdict.ignored) terminal.complain(warningOf(field));
  const { network, subnetLength, subnetMin, subnetMax, backend } = verdict.config;
  const hosts = (subnetMax - subnetMin) / addressCount(subnetLength) + 1;
  const range = `${formatIpv4(subnetMin)}/${subnetLength} to ${formatIpv4(subnetMax)}/${subnetLength}`;
  const summary = {
    network: formatPrefix(network),
    backend: backend.type,
    hosts,
    subnetLength,
    subnetMin: formatIpv4(subnetMin),
    subnetMax: formatIpv4(subnetMax),
  };
  return show(
    given,
    terminal,
    summary,
    () => `${summary.network}, ${backend.type}: up to ${hosts} hosts, with subnets from ${range}\n`,
  );
};

/** Without a byte order mark, which flannel and the agents reject in a stored configuration. */
async function configText(argument: string, terminal: Terminal): Promise<string> {
  return argument === "-" ? terminal.input() : withoutByteOrderMark(argument);
}

/** Not a refusal: flannel accepts any field (flannel.md 1). */
function warningOf({ path, field, known }: IgnoredField): string {
  const near = nearest(field, known);
  const warning = `agent: ${path}${field} is ignored`;
  if (/^IPv6/i.test(path + field) && !known.includes("IPv6Network")) return `${warning} without EnableIPv6`;
  return near ? `${warning}; did you mean ${near}?` : warning;
}

function wordsFor(parted: readonly string[]): { subnets: string; restart: string } {
  return parted.length === 1
    ? { subnets: "one host has a subnet", restart: "its agent, then its containers" }
    : { subnets: `${parted.length} hosts have subnets`, restart: "their agents, then their containers" };
}

/** Public addresses of the hosts that would have to restart to follow. */
async function partedHosts(
  client: ApiClient,
  next: NetworkConfig,
  name: string | undefined,
): Promise<string[]> {
  const of = name ?? (await client.call("GET /argosy/v1/network")).name;
  const leases = await client.call("GET /argosy/v1/network/leases");
  return leases.flatMap(({ network, subnet, subnet6, publicIp }) => {
    const prefix = parsePrefix(subnet);
    if (network !== of || !prefix) return [];
    const subnets = { subnet: prefix, subnet6: subnet6 === null ? null : parsePrefix6(subnet6) };
    return needsRestart(next, subnets) === null ? [] : [publicIp];
  });
}
