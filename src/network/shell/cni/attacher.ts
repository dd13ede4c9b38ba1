/** Attaches the agent's own network namespaces to the overlay, by calling the CNI plugin in this process. */
import { existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { watchPath } from "../../../host/watch-path.ts";
import { type AddressText, baseOf } from "../../core/address.ts";
import { replicaNetwork } from "../../core/cni/bridge-network.ts";
import { problemOf } from "../../core/cni/reply.ts";
import { parseSubnetFacts, type SubnetFacts } from "../../core/cni/subnet-facts.ts";
import type { CniPlugin } from "./plugin.ts";

/**
 * Other CNI networks look for addresses in use at `link`. podman's tmpfiles.d entry empties its parent at every boot, so the files are kept
 * elsewhere. Otherwise, replicas would come back with each other's addresses, which other hosts and clients still have.
 */
export const replicaAddressPaths: Readonly<Record<"link" | "directory", string>> = {
  link: `/var/lib/cni/networks/${replicaNetwork}`,
  directory: `/var/lib/cni/${replicaNetwork}`,
};

/** A directory that an earlier release has created in place of the link stays in use. */
function linkAddressDirectory(): void {
  const { link, directory } = replicaAddressPaths;
  if (existsSync(link)) return;
  for (const path of [directory, dirname(link)]) mkdirSync(path, { recursive: true, mode: 0o755 });
  // The link may have existed without its target.
  if (!existsSync(link)) symlinkSync(directory, link);
}

export interface OverlayAddresses extends SubnetFacts {
  /** This host's address in each of its subnets, IPv4 first. They exist on the bridge once the cluster has a service. */
  readonly gateways: readonly AddressText[];
}

/** Null while the host has no subnet. */
export function readOverlayAddresses(subnetFile: string): OverlayAddresses | null {
  try {
    const facts = parseSubnetFacts(readFileSync(subnetFile, "utf8"), subnetFile);
    return { ...facts, gateways: facts.subnets.map(baseOf) };
  } catch {
    return null;
  }
}

export class OverlayAttacher {
  /** Starts the thread that `attach` needs, which takes longer than the attachment itself. */
  readonly prepare: () => void;
  readonly #subnetFile: string;
  readonly #plugin: Pick<CniPlugin, "answer">;

  constructor(
    options: { subnetFile: string },
    modules: { plugin: Pick<CniPlugin, "answer">; prepare: () => void },
  ) {
    this.prepare = modules.prepare;
    this.#subnetFile = options.subnetFile;
    this.#plugin = modules.plugin;
  }

  hasSubnet(): boolean {
    return existsSync(this.#subnetFile);
  }

  addresses(): OverlayAddresses | null {
    return readOverlayAddresses(this.#subnetFile);
  }

  /** Calls the listener when `addresses` may have changed, until the returned function is called. */
  onChange(listener: () => void): () => void {
    return watchPath(this.#subnetFile, listener);
  }

  /**
   * Returns the namespace's addresses, IPv4 first. An ID that has not been detached gets its addresses again, also after a
   * reboot, and its previous interface is deleted. Throws with the plugin's message.
   */
  async attach(
    id: string,
    netns: string,
    { routed = false, routes = [] }: { routed?: boolean; routes?: readonly string[] } = {},
  ): Promise<string[]> {
    linkAddressDirectory();
    await this.#call("ADD", id, netns, { type: "loopback" });
    const output = await this.#call("ADD", id, netns, {
      routed,
      ipam: { routes: routes.map((dst) => ({ dst })) },
    });
    return (JSON.parse(output) as { ips: { address: string }[] }).ips.map(({ address }) => baseOf(address));
  }

  /** Succeeds also if the namespace is gone or was never attached. */
  async detach(id: string, netns: string): Promise<void> {
    const { link, directory } = replicaAddressPaths;
    // The link is missing after a boot, and a full disk may have no space for it.
    await this.#call("DEL", id, netns, { ipam: { dataDir: dirname(existsSync(link) ? link : directory) } });
  }

  async #call(command: string, id: string, netns: string, config: object): Promise<string> {
    const { exitCode, output } = await this.#plugin.answer({
      environment: { CNI_COMMAND: command, CNI_CONTAINERID: id, CNI_NETNS: netns, CNI_IFNAME: "eth0" },
      input: JSON.stringify({ cniVersion: "1.0.0", name: replicaNetwork, type: "argosy", ...config }),
      pid: null,
    });
    if (exitCode !== 0) throw new Error(`failed to set up the overlay network: ${problemOf(output)}`);
    return output;
  }
}
