/** What a call of the CNI plugin costs, beside Debian's plugins bridge and host-local. */
import { randomBytes } from "node:crypto";
import { CniHost, whyNoHost } from "../../unit/network/host/netns/cni-host.ts";

const bridge = "/usr/lib/cni/bridge";

function subnetEnv(masquerades: boolean): string {
  return `FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.34.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=${masquerades}\n`;
}

/** Median and longest. */
function spread(times: readonly number[]): string {
  const sorted = times.toSorted((left, right) => left - right);
  return `${sorted[sorted.length >> 1]!.toFixed(1)} ms, ${sorted.at(-1)!.toFixed(1)}`;
}

/** `runs` containers come and go, one after the other; first ours, then Debian's. */
export async function containers(runs: number): Promise<string[][]> {
  const reason = whyNoHost();
  if (reason) throw new Error(reason);
  const rows = [["", "ours", "Debian's"]];
  for (const byPlugin of [false, true]) {
    const host = new CniHost(subnetEnv(!byPlugin));
    try {
      await host.startAgent();
      const names = Array.from({ length: runs }, () => host.container(randomBytes(4).toString("hex")));
      const theirs = { plugin: bridge, config: standard(host, byPlugin) };
      const each = async (command: string, call = {}): Promise<string> => {
        const times: number[] = [];
        for (const name of names) times.push((await host.call(command, name, call)).ms);
        return spread(times);
      };
      // The first call starts the agent's thread.
      await host.call("ADD", names[0]!);
      await host.call("DEL", names[0]!);
      if (!byPlugin) rows.push(["VERSION", await each("VERSION"), await each("VERSION", theirs)]);
      const own = [await each("ADD"), await each("DEL")];
      const others = [await each("ADD", theirs), await each("DEL", theirs)];
      const suffix = byPlugin ? ", masquerading for the container" : "";
      rows.push([`ADD${suffix}`, own[0]!, others[0]!], [`DEL${suffix}`, own[1]!, others[1]!]);
      if (byPlugin) continue;
      const start = performance.now();
      await Promise.all(names.map((name) => host.call("ADD", name)));
      rows.push([`${runs} ADDs at once, all of them`, `${(performance.now() - start).toFixed(0)} ms`, ""]);
    } finally {
      await host.close();
    }
  }
  return rows;
}

function standard(host: CniHost, ipMasq: boolean): object {
  const ranges = [[{ subnet: "10.5.34.0/24" }]];
  const ipam = { type: "host-local", dataDir: `${host.directory}/addresses`, ranges };
  return {
    type: "bridge",
    bridge: "cni0",
    isGateway: true,
    isDefaultGateway: true,
    hairpinMode: true,
    mtu: 1450,
    ipMasq,
    ipam,
  };
}
