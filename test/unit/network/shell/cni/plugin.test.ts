/** The plugin's order of work, with a host that only remembers what it was told. */
import { join } from "node:path";
import { test } from "tap";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { Delegation } from "../../../../../src/network/shell/cni/delegation.ts";
import { CniPlugin, type CniPluginModules } from "../../../../../src/network/shell/cni/plugin.ts";

test("a DEL that comes while the ADD is at work leaves no port open", async (t) => {
  const subnetEnv = "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.34.1/24\nFLANNEL_MTU=1400\n";
  const published = new Set<string>();
  const attached = Promise.withResolvers<void>();
  const jobs = {
    async run({ type }: { type: string }) {
      if (type === "attach") await attached.promise;
      return type === "attach" ? { interfaces: [], addresses: [], routes: [], dns: {} } : null;
    },
  } as CniPluginModules["jobs"];
  const nat: CniPluginModules["nat"] = {
    put: async ({ containerId }) => void published.add(containerId),
    async remove({ containerId }) {
      published.delete(containerId);
      return [];
    },
    retain: async () => [],
  };
  const subnetFile = join(t.testdir({ "subnet.env": subnetEnv }), "subnet.env");
  const delegation = new Delegation({ commands: new Commands() });
  const plugin = new CniPlugin({ subnetFile }, { jobs, nat, delegation });
  const portMappings = [{ hostPort: 8080, containerPort: 80 }];
  const input = JSON.stringify({
    cniVersion: "1.0.0",
    name: "net",
    type: "argosy",
    runtimeConfig: { portMappings },
  });
  const call = (command: string) => {
    const environment = {
      CNI_COMMAND: command,
      CNI_CONTAINERID: "one",
      CNI_IFNAME: "eth0",
      CNI_NETNS: "/one",
    };
    return plugin.answer({ environment, input, pid: null });
  };
  const calls = [call("ADD"), call("DEL")];
  attached.resolve();
  t.match(await Promise.all(calls), [{ exitCode: 0 }, { exitCode: 0 }]);
  t.same([...published], []);
});
