/** `agent init`, `agent join` and `agent reset`: the commands that make a host part of a secured cluster, or no longer. */

import type { Options } from "yargs";
import { atOption, repositoryOptions } from "../backup/index.ts";
import type { Action, Option } from "../command.ts";
import { explicitValue, leaveDataOption, outputOption } from "../common-options.ts";
import { sshOption } from "../context/index.ts";
import { variableOf } from "../environment.ts";
import { usageError } from "../errors.ts";

const dataDirOption: Readonly<Record<string, Options>> = {
  "data-dir": { type: "string", default: "/var/lib/argosy", describe: "Path to the data directory" },
};

const hostOptions = (address: string): Readonly<Record<string, Options>> => ({
  name: { type: "string", describe: "Name of this host in the cluster", defaultDescription: "the host name" },
  advertise: {
    type: "string",
    describe: "IPv4 address that other hosts use to reach this one; behind 1:1 NAT, the public one",
    defaultDescription: address,
  },
  ...dataDirOption,
  ...outputOption,
  "no-service": {
    type: "boolean",
    describe: "Only prepare the data directory for agent run --data-dir; do not install argosy.service",
  },
  "open-firewall": {
    type: "boolean",
    describe: "Add the cluster's rules to ufw or firewalld instead of printing them",
  },
  timeout: { type: "string", default: "60s", describe: "Time to wait for the agent to serve" },
});

export const installOptions: Readonly<Record<"install-podman" | "executable" | "ssh-option", Option>> = {
  "install-podman": {
    type: "boolean",
    describe: "Install podman and nftables with the host's package manager, if they are missing",
  },
  executable: {
    type: "string",
    isRepeatable: true,
    describe:
      "Executable to install, which may be gzipped, or a directory of release files; repeat it to offer one per architecture",
    defaultDescription:
      "this one, or agent-VERSION-linux-ARCH.gz in ~/.config/argosy/releases or the current directory",
  },
  "ssh-option": {
    type: "string",
    isRepeatable: true,
    describe: "Option for ssh -o, such as Port=2222 or IdentityFile=key; repeatable",
  },
};

export const networkCheckOption: Readonly<Record<string, Option>> = {
  "skip-network-check": {
    type: "boolean",
    describe: "Join even if the other hosts cannot reach the new one",
  },
  "no-encrypt": {
    type: "boolean",
    describe: "Join even if the overlay is not encrypted and this host or another has a public address",
  },
};

export const init: Action = {
  name: "init",
  summary: "Create a secured cluster with this host, or the one of --host, as its first server",
  options: {
    host: explicitValue(
      "Create the cluster on USER@HOST over ssh, and save admin credentials on this machine",
    ),
    context: explicitValue("Name of the context that --host saves", "the host's name"),
    ...sshOption("the login of --host"),
    ...installOptions,
    ...hostOptions("that of the default route's interface"),
    network: {
      type: "string",
      describe: "Address range of the overlay network, such as 10.200.0.0/16, or off",
      defaultDescription: "a private range that no route of this host overlaps",
    },
    encrypt: {
      type: "boolean",
      describe:
        "Encrypt the overlay with WireGuard, which every host's kernel must support; the default on a public address",
    },
    "no-encrypt": {
      type: "boolean",
      describe: "Send the traffic between containers in plain text, even between public addresses",
    },
    "from-snapshot": { type: "string", describe: "Start from a snapshot of an Argosy or etcd cluster" },
    "from-backup": {
      type: "string",
      describe: "Start from the store's newest backup in this restic repository; needs --recovery-key-file",
    },
    "recovery-key-file": {
      type: "string",
      describe:
        "File with the output of agent recovery-key, or - for standard input; keeps the snapshot's CA, workers and credentials",
    },
    "new-ca": {
      type: "boolean",
      describe:
        "Discard the snapshot's CA, hosts, credentials, secrets and variables, and keep its other data",
    },
    ...atOption,
    ...repositoryOptions,
  },
  examples: [
    ["init", "Create a cluster and start argosy.service"],
    ["init --host root@203.0.113.1 --install-podman", "Create a cluster from a laptop"],
    [
      "init --advertise 10.0.0.1 --network 10.200.0.0/16",
      "Choose the host's address and the overlay's range",
    ],
    ["init --encrypt", "Encrypt the traffic between containers on a private network too"],
    ["init --from-snapshot backup.db --recovery-key-file recovery.key", "Bring back a lost cluster"],
    [
      "init --from-backup /mnt/backups --password-file pw --recovery-key-file recovery.key",
      "Bring back a lost cluster; then join its hosts, and run agent volume restore --all",
    ],
  ],
  load: async () => async (given, terminal) => {
    if (given.maybe("host") !== undefined)
      return (await import("./init-remote.ts")).handleRemoteInit(given, terminal);
    const isTyped = (flag: string): boolean =>
      given.maybe(flag) !== undefined && !terminal.environment[variableOf(flag)];
    const remote = ["context", "ssh", ...Object.keys(installOptions)].find(isTyped);
    if (remote) throw usageError(`--${remote} requires --host`);
    return (await import("./init.ts")).handleInit(given, terminal);
  },
};

export const join: Action = {
  name: "join",
  positionals: "[token]",
  summary: "Join this host to a cluster created by agent init",
  options: {
    "token-file": {
      type: "string",
      describe: "Read the token from this file, or from standard input if it is -",
    },
    ...hostOptions("the one that reaches the servers"),
    ...networkCheckOption,
  },
  examples: [
    ["join argosy1_AAEK...", "Join as a server or a worker, depending on the token"],
    ["join --token-file token.txt", "Keep the token off the command line"],
    ["join - < token.txt", "Read the token from standard input"],
  ],
  load: async () => (await import("./join.ts")).handleJoin,
};

export const firewall: Action = {
  name: "firewall",
  summary: "Print or apply the ufw or firewalld rules that this host needs",
  options: {
    apply: { type: "boolean", describe: "Run the commands instead of printing them" },
    ingress: { type: "boolean", describe: "Include TCP ports 80 and 443, which routes need" },
    ...dataDirOption,
    ...outputOption,
  },
  examples: [
    ["net firewall", "Print the commands for this host's role and the cluster's overlay"],
    ["net firewall --apply", "Add the rules, for example after enabling ufw or changing the backend"],
    ["net firewall --ingress --apply", "Also open the ports of the proxy that serves routes"],
  ],
  load: async () => (await import("./firewall.ts")).handleFirewall,
};

export const reset: Action = {
  name: "reset",
  summary: "Remove this host from its cluster, and undo agent init or agent join",
  options: {
    force: {
      type: "boolean",
      describe:
        "Clean the host even if the cluster is unreachable, this is its last server, or it has the only copy of a pushed image or a volume",
    },
    ...leaveDataOption,
    ...dataDirOption,
    ...outputOption,
  },
  examples: [
    ["reset", "Hand over the units, leave the cluster, and remove the service, overlay and data"],
    ["reset --force", "On the last server: delete the cluster and its data"],
  ],
  load: async () => (await import("./reset.ts")).handleReset,
};
