/**
 * The multi-call table: the name that the executable is called by selects the front. A symbolic link `etcdctl -> agent` is
 * all that a further name needs. Names that are not in the table get the agent's own front, so that the file may be
 * renamed freely.
 */
import type { Front } from "./terminal.ts";

type FrontLoader = () => Promise<Front>;

const agent: FrontLoader = async () => (await import("./agent-front.ts")).agentFront;

const later =
  (name: string): FrontLoader =>
  async () =>
  async (_words, terminal) => {
    terminal.complain(`${name}: this program name is not supported; run the executable as agent`);
    return 1;
  };

/** Container runtimes look for their plugin by a name, and say in the environment what they want of it. */
const plugin =
  (otherwise: FrontLoader): FrontLoader =>
  async () => {
    const { cniFront, isPluginCall } = await import("./cni/front.ts");
    return async (words, terminal) =>
      isPluginCall(terminal.environment) ? cniFront(words, terminal) : (await otherwise())(words, terminal);
  };

const notByHand: FrontLoader = async () => async (_words, terminal) => {
  terminal.complain(
    "this is a CNI plugin, run by container runtimes with CNI_COMMAND set; see docs/guide/compat/containers.md",
  );
  return 1;
};

/** flannel's script writes a file even if none is named, and units that call it rely on that. */
const mkDockerOpts: FrontLoader = async () => async (words, terminal) =>
  (await agent())(["net", "docker-opts", "-d", "/run/docker_opts.env", ...words], terminal);

/** Names that other programs' users and scripts call, and the plugins that a container runtime looks for. */
const reserved = ["fleetd", "bridge", "host-local", "portmap"];

const fronts: ReadonlyMap<string, FrontLoader> = new Map([
  ["agent", agent],
  ["argosy", plugin(agent)],
  ["flannel", plugin(notByHand)],
  ["loopback", plugin(notByHand)],
  ["etcd", async () => (await import("./compat/etcd/index.ts")).etcdFront],
  ["etcdutl", async () => (await import("./compat/etcdutl/front.ts")).etcdutlFront],
  ["systemctl", async () => (await import("./compat/systemctl/front.ts")).systemctlFront],
  ["journalctl", async () => (await import("./compat/journalctl/front.ts")).journalctlFront],
  ["etcdctl", async () => (await import("./compat/etcdctl/front.ts")).etcdctlFront],
  ["mk-docker-opts.sh", mkDockerOpts],
  ["flanneld", async () => (await import("./compat/flanneld/front.ts")).flanneldFront],
  ["fleetctl", async () => (await import("./compat/fleetctl/front.ts")).fleetctlFront],
  ...reserved.map((name): [string, FrontLoader] => [name, later(name)]),
]);

/** The front for a name without directories. */
export function frontFor(name: string): FrontLoader {
  return fronts.get(name) ?? agent;
}
