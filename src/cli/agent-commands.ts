/** The tree of the commands of `agent`. */
import type { Command, Group } from "./command.ts";

type Loaders = Readonly<Record<string, () => Promise<Command>>>;

/** The commands by task, in the order of `agent --help`. */
const loaders: Readonly<Record<string, Loaders>> = {
  Applications: {
    deploy: async () => (await import("./deploy/index.ts")).deploy,
    project: async () => (await import("./project/index.ts")).project,
    service: async () => (await import("./service/index.ts")).service,
    operation: async () => (await import("./operation/index.ts")).operation,
    logs: async () => (await import("./logs/index.ts")).logs,
    exec: async () => (await import("./exec/index.ts")).exec,
    cp: async () => (await import("./exec/index.ts")).copy,
    "port-forward": async () => (await import("./exec/index.ts")).portForward,
    events: async () => (await import("./events/index.ts")).events,
    secret: async () => (await import("./secret/index.ts")).secret,
    route: async () => (await import("./ingress/index.ts")).route,
    volume: async () => (await import("./volume/index.ts")).volume,
    image: async () => (await import("./image/index.ts")).image,
    registry: async () => (await import("./image/index.ts")).registry,
  },
  Monitoring: {
    status: async () => (await import("./status/index.ts")).status,
    problem: async () => (await import("./problem/index.ts")).problem,
    top: async () => (await import("./top/index.ts")).top,
    alert: async () => (await import("./alert/index.ts")).alert,
    ui: async () => (await import("./ui/index.ts")).ui,
    doctor: async () => (await import("./doctor/index.ts")).doctor,
  },
  Hosts: {
    init: async () => (await import("./setup/index.ts")).init,
    join: async () => (await import("./setup/index.ts")).join,
    machine: async () => (await import("./machine/index.ts")).machine,
    leave: async () => (await import("./leave/index.ts")).leave,
    upgrade: async () => (await import("./upgrade/index.ts")).upgrade,
    reset: async () => (await import("./setup/index.ts")).reset,
    member: async () => (await import("./member/index.ts")).member,
    run: async () => (await import("./run/index.ts")).run,
  },
  Backups: {
    backup: async () => (await import("./backup/index.ts")).backup,
    snapshot: async () => (await import("./snapshot/index.ts")).snapshot,
    "recovery-key": async () => (await import("./access/index.ts")).recoveryKey,
  },
  "Network and HTTPS": {
    ingress: async () => (await import("./ingress/index.ts")).ingress,
    certificate: async () => (await import("./certificate/index.ts")).certificate,
    net: async () => (await import("./net/index.ts")).net,
  },
  Access: {
    context: async () => (await import("./context/index.ts")).context,
    credentials: async () => (await import("./access/index.ts")).credentials,
    token: async () => (await import("./access/index.ts")).token,
    ca: async () => (await import("./access/index.ts")).ca,
  },
  "Units and the store": {
    unit: async () => (await import("./unit/index.ts")).unit,
    gateway: async () => (await import("./proxy/index.ts")).gateway,
    "grpc-proxy": async () => (await import("./proxy/index.ts")).grpcProxy,
    debug: async () => (await import("./debug/index.ts")).debug,
  },
  Other: {
    completion: async () => (await import("./completion/index.ts")).completion,
    version: async () => (await import("./version/index.ts")).version,
  },
};

export const commandNames: readonly string[] = Object.values(loaders).flatMap(Object.keys);

const root = {
  name: "agent",
  summary: "Run applications on a cluster of your own hosts.",
  examples: [
    ["init", "Create a secured cluster on this host; add hosts with agent join"],
    ["deploy compose.yaml", "Deploy an application, and wait until it is healthy"],
    ["status", "Show the cluster's hosts, services and problems"],
    [
      "get greeting",
      "Read a key. All etcdctl commands are available: get, put, watch, lease, user, endpoint ...",
    ],
    ["help service scale", "Show the help of a command"],
  ],
} as const;

/** The tree with only the command `name`, which is enough to parse a line that starts with it. Null if there is no such command. */
export async function loadCommand(name: string): Promise<Group | null> {
  const load = Object.values(loaders).find((section) => Object.hasOwn(section, name))?.[name];
  return load ? { ...root, commands: [await load()] } : null;
}

export async function loadAllCommands(): Promise<Group> {
  const { storeCommandNames } = await import("./store-commands.ts");
  const sections: Record<string, Command[]> = {};
  for (const [title, section] of Object.entries(loaders))
    sections[title] = await Promise.all(Object.values(section).map((load) => load()));
  const commands = Object.values(sections).flat();
  return { ...root, commands, sections, otherCommands: [...storeCommandNames, "help"] };
}
