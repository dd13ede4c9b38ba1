/** The plugin's parts in a process that does one call and ends: it enters the container's namespace itself. */

import { Commands } from "../../host/command/commands.ts";
import { exitNow } from "../../host/exit.ts";
import { openNamespaceCalls } from "../../network/host/netns/calls.ts";
import { ContainerNat } from "../../network/host/netns/container-nat.ts";
import { ContainerNetwork } from "../../network/host/netns/container-network.ts";
import { Namespaces } from "../../network/host/netns/namespaces.ts";
import { type JobResults, type NetworkJob, runJob } from "../../network/host/netns/protocol.ts";
import { Nft } from "../../network/host/nft/nft.ts";
import { Delegation } from "../../network/shell/cni/delegation.ts";
import { natDirectory } from "../../network/shell/cni/open.ts";
import type { CniPluginModules } from "../../network/shell/cni/plugin.ts";

export const defaultSocket = "/run/argosy/cni.sock";

export async function localModules(socket: string): Promise<CniPluginModules> {
  const calls = await openNamespaceCalls();
  const stranded = (): never => exitNow(1);
  const network = new ContainerNetwork({ calls, namespaces: new Namespaces({ calls, stranded }) });
  const commands = new Commands();
  return {
    jobs: {
      run: async <Type extends NetworkJob["type"]>(job: NetworkJob & { type: Type }) =>
        runJob(network, job) as JobResults[Type],
    },
    nat: new ContainerNat(natDirectory(socket), { nft: new Nft({ commands }) }),
    delegation: new Delegation({ commands }),
  };
}
