/** `agent machine`: the hosts that can run units. */
import type { Action, Group } from "../command.ts";
import {
  connectionOptions,
  explicitSwitch,
  explicitValue,
  forceOption,
  leaveDataOption,
  outputOption,
} from "../common-options.ts";
import { installOptions, networkCheckOption } from "../setup/index.ts";
import { sshAction } from "../unit/actions.ts";
import { ofAgent } from "../unit/index.ts";

function forMachines(name: string, summary: string, load: Action["load"]): Action {
  const examples: Action["examples"] = [
    [`machine ${name} 3f2a`, "Select the host by a prefix of its machine ID"],
    [`machine ${name} h3`, "Select the host by name or IP address"],
  ];
  return {
    name,
    positionals: "<machine..>",
    summary,
    options: { ...connectionOptions, ...outputOption },
    examples,
    load,
  };
}

const add: Action = {
  name: "add",
  positionals: "<destination>",
  summary: "Install the agent on a host over ssh, and join it to the cluster",
  options: {
    // The role, name, address and directory are the other host's, so this machine's variables must not set them.
    role: {
      type: "string",
      noVariable: true,
      choices: ["worker", "server", "witness"],
      describe: "Role of the host. A witness is a server that only votes",
      defaultDescription: "worker",
    },
    ...installOptions,
    ...networkCheckOption,
    name: explicitValue("Name of the host in the cluster", "its host name"),
    advertise: explicitValue(
      "IPv4 address that other hosts use to reach it",
      "the one that reaches the servers",
    ),
    "data-dir": explicitValue("Data directory on the host", "/var/lib/argosy"),
    "open-firewall": { type: "boolean", describe: "Add the cluster's rules to the host's ufw or firewalld" },
    timeout: { type: "string", default: "60s", describe: "Time to wait for the host's agent to serve" },
    ...connectionOptions,
    ...outputOption,
  },
  examples: [
    ["machine add root@10.0.0.2 --role server", "Add a server"],
    ["machine add ubuntu@h4 --install-podman", "Add a worker that can run containers, using sudo"],
    ["machine add root@pi --executable agent-arm64", "Add a host of another architecture"],
  ],
  load: async () => (await import("./add.ts")).handleAdd,
};

export const machine: Group = {
  name: "machine",
  summary: "Manage the hosts of the cluster",
  examples: [
    ["machine add root@10.0.0.2", "Install the agent on a host, and join it to the cluster"],
    ["machine list", "List the hosts and their metadata"],
    ["machine ssh hello.service", "Open a shell on the host that runs a unit"],
    ["machine drain 3f2a", "Move a host's units to other hosts"],
    ["machine drain h3 --move-volumes", "Move its volumes too"],
  ],
  commands: [
    {
      name: "list",
      summary: "List the hosts with their roles and states",
      options: { ...connectionOptions, ...outputOption },
      examples: [
        ["machine list", "Print the hosts as a table"],
        ["machine list -o json", "Print the hosts that can run units as JSON"],
      ],
      load: async () => (await import("./list.ts")).handleMachineList,
    },
    ofAgent("machine", sshAction),
    {
      name: "metadata",
      positionals: "<machine> [pair..]",
      summary: "Set metadata on a running host; it persists across restarts",
      options: { ...connectionOptions, ...outputOption },
      examples: [
        ["machine metadata 3f2a disk=ssd", "Make the host eligible for units that require disk=ssd"],
        ["machine metadata 3f2a disk=", "Unset disk, even if the host's --metadata sets it"],
      ],
      load: async () => (await import("./metadata.ts")).handleMetadata,
    },
    {
      ...forMachines(
        "drain",
        "Move a host's units elsewhere and stop scheduling units on it",
        async () => (await import("./drain.ts")).handleDrain,
      ),
      options: {
        wait: {
          type: "boolean",
          describe: "Wait until everything that can move has moved, and list what stays",
        },
        "move-volumes": {
          type: "boolean",
          describe: "Also move its volumes and their replicas, one replica at a time, and wait for them",
        },
        ...forceOption,
        timeout: { type: "string", default: "10m", describe: "Time limit for --wait; 0 waits indefinitely" },
        ...connectionOptions,
        ...outputOption,
      },
    },
    forMachines(
      "undrain",
      "Resume scheduling units on a drained host, or on a faulty one once its checks pass",
      async () => (await import("./drain.ts")).handleUndrain,
    ),
    {
      ...forMachines(
        "reboot",
        "Drain and reboot hosts, one at a time",
        async () => (await import("./reboot.ts")).handleReboot,
      ),
      positionals: "[machine..]",
      options: {
        all: explicitSwitch("Reboot every host"),
        "dry-run": { type: "boolean", describe: "Only say what would be down, or come back empty" },
        ...connectionOptions,
        ...outputOption,
      },
    },
    {
      name: "reboot-window",
      positionals: "[schedule]",
      summary: "Show or set the time at which hosts that need a reboot get one",
      options: { ...connectionOptions, ...outputOption },
      examples: [
        ["machine reboot-window 'Sun 03:00 Europe/Berlin'", "Reboot them on Sunday nights"],
        ["machine reboot-window off", "Remove the window"],
      ],
      load: async () => (await import("./reboot.ts")).handleRebootWindow,
    },
    {
      name: "eviction",
      positionals: "[state]",
      summary: "Show or set whether work moves away from hosts with a faulty disk or network",
      options: { ...connectionOptions, ...outputOption },
      examples: [
        ["machine eviction off", "Only report faulty hosts"],
        ["machine eviction on", "Evict them again, which is the default"],
      ],
      load: async () => (await import("./eviction.ts")).handleEviction,
    },
    add,
    {
      name: "role",
      positionals: "<name> <role>",
      summary: "Make a worker a server, or a server a worker, while its replicas keep running",
      options: {
        "keep-keys": explicitSwitch("Do not replace the recovery key and the CA, which a server has known"),
        force: explicitSwitch(
          "Go on even if it has the only copy of a pushed image, or a replica that needs its role",
        ),
        ...connectionOptions,
        ...outputOption,
      },
      examples: [
        ["machine role h4 server", "Give h4 a copy of the store, and a vote"],
        ["machine role h1 worker", "Delete them from h1, and replace the keys that it has known"],
      ],
      load: async () => (await import("./role.ts")).handleRole,
    },
    {
      name: "remove",
      positionals: "<name>",
      summary: "Remove a host from a cluster created by agent init, and revoke its certificate at once",
      options: {
        force: {
          type: "boolean",
          describe:
            "Remove it even if it has the only copy of a pushed image or a volume, and fail over without the last writes in place of a handover",
        },
        ...leaveDataOption,
        reset: explicitSwitch("Also run agent reset on it over ssh"),
        host: explicitValue("ssh destination for --reset", "the one that added it, or its address"),
        "ssh-option": installOptions["ssh-option"],
        ...connectionOptions,
        ...outputOption,
      },
      examples: [
        ["machine remove h4", "Remove the host named h4; its units move after the agent TTL"],
        ["machine remove h4 --reset", "Hand over its units first, and remove the agent's service and data"],
      ],
      load: async () => (await import("./remove.ts")).handleRemove,
    },
    forMachines(
      "forget",
      "Declare a host permanently lost and reschedule its units, including those with Lost=wait",
      async () => (await import("./forget.ts")).handleForget,
    ),
  ],
};
