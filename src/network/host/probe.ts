import { messageOf } from "../../base/errors.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { Commands } from "../../host/command/commands.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import type { BackendNeed } from "../core/backends/backend.ts";
import type { FirewallPort } from "../core/firewall/port.ts";
import type { KernelPort } from "../core/kernel-port.ts";
import type { Offload } from "../core/udp-tunnel/offloads.ts";
import { HostFirewall } from "./firewall/host-firewall.ts";
import { Hooks } from "./hooks.ts";
import { NetlinkKernel } from "./kernel.ts";
import { NetlinkError } from "./netlink/errors.ts";
import { openLibc } from "./netlink/libc.ts";
import { Tunnels } from "./udp-tunnel/tunnels.ts";
import { keyPathDefault, Wireguard } from "./wireguard/wireguard.ts";

export type ProbeVerdict =
  | {
      readonly ok: true;
      /** Closes the tunnels, too. */
      readonly kernel: KernelPort;
      readonly tunnels: Tunnels;
      /** What a backend needs made first. Rejects with AgentError. */
      readonly prepare: (need: BackendNeed) => Promise<string>;
      readonly firewall: FirewallPort;
    }
  | { readonly ok: false; readonly problem: string };

/** CAP_NET_ADMIN's bit (linux/capability.h). */
const capNetAdmin = 12n;

/** Opens the kernel. The caller closes it. Never throws for an operating error. */
export async function probeNetwork(
  options: { udpOffloads: readonly Offload[] },
  modules: { clock: Clock; logger: Logger },
): Promise<ProbeVerdict> {
  if (!mayAdminister()) {
    return {
      ok: false,
      problem: "the process lacks CAP_NET_ADMIN; run it as root, or disable the overlay with --network off",
    };
  }
  try {
    const libc = await openLibc();
    const tunnels = new Tunnels(options.udpOffloads, { ...modules, libc });
    const keyPath = process.env.WIREGUARD_KEY_FILE || keyPathDefault;
    const wireguard = new Wireguard({ keyPath }, { libc });
    const hooks = new Hooks({ ...modules, commands: new Commands() });
    return {
      ok: true,
      kernel: new NetlinkKernel({ ...modules, libc, tunnels, wireguard, hooks }),
      prepare: async (need) => {
        if (need.type === "command") return hooks.output(need.command);
        return need.rotation ? wireguard.rotate(need.rotation) : wireguard.publicKey;
      },
      tunnels,
      firewall: new HostFirewall({ ...modules, libc }),
    };
  } catch (error) {
    if (!(error instanceof NetlinkError)) throw error;
    return { ok: false, problem: messageOf(error) };
  }
}

/** Reads the effective capabilities of this process. Where /proc does not tell, the first change will. */
export function mayAdminister(): boolean {
  const match = /^CapEff:\s*([0-9a-f]+)$/m.exec(readOrEmpty("/proc/self/status"));
  return match === null || ((BigInt(`0x${match[1]}`) >> capNetAdmin) & 1n) === 1n;
}
