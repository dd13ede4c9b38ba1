/** `agent net`: the overlay network. */
import type { Options } from "yargs";
import { cni } from "../cni/index.ts";
import type { Group } from "../command.ts";
import { connectionOptions, explicitOutputOption, jsonOption, outputOption } from "../common-options.ts";
import { firewall } from "../setup/index.ts";
import { askingOptions } from "./output.ts";

const networkOption: Readonly<Record<string, Options>> = {
  network: {
    type: "string",
    describe: "Name of the network, if the agent has several",
    defaultDescription: "the first network",
  },
};

const config: Group = {
  name: "config",
  summary: "Manage the network configuration that all hosts share",
  examples: [["net config get", "Print the configuration"]],
  commands: [
    {
      name: "get",
      summary: "Print the network configuration",
      options: { ...connectionOptions, ...networkOption, ...jsonOption("Print JSON, which is the default") },
      examples: [["net config get", "Print the stored JSON"]],
      load: async () => (await import("./config.ts")).handleConfigGet,
    },
    {
      name: "set",
      positionals: "<json>",
      summary: "Validate and store the network configuration; - reads it from standard input",
      options: {
        ...connectionOptions,
        ...networkOption,
        ...explicitOutputOption,
        yes: {
          type: "boolean",
          describe: "Store the configuration even if it excludes subnets that are in use",
        },
      },
      examples: [
        [`net config set '{"Network":"10.5.0.0/16"}'`, "Create a VXLAN overlay with a /24 for each host"],
        ["net config set - < network.json", "Read the configuration from a file"],
        [
          `net config set '{"Network":"10.6.0.0/16"}' --yes`,
          "Replace an existing network; then restart all agents and containers",
        ],
      ],
      load: async () => (await import("./config.ts")).handleConfigSet,
    },
    {
      name: "check",
      positionals: "<json>",
      summary: "Validate and summarize a network configuration without storing it",
      options: outputOption,
      examples: [["net config check - < network.json", "Validate a file; needs no running agent"]],
      load: async () => (await import("./config.ts")).handleConfigCheck,
    },
  ],
};

/** The letters are those of mk-docker-opts.sh. */
const dockerOptions: Readonly<Record<string, Options>> = {
  "subnet-file": {
    alias: "f",
    type: "string",
    default: "/run/flannel/subnet.env",
    describe: "Path to the subnet file that the agent writes",
  },
  "output-file": { alias: "d", type: "string", describe: "File to write to instead of standard output" },
  individual: {
    alias: "i",
    type: "boolean",
    describe: "Write one variable per option. Without -i or -c, both forms are written",
  },
  combined: {
    alias: "c",
    type: "boolean",
    describe: "Write one variable with all options. Without -i or -c, both forms are written",
  },
  key: { alias: "k", type: "string", default: "DOCKER_OPTS", describe: "Name of the combined variable" },
  "omit-ip-masq": { alias: "m", type: "boolean", describe: "Omit Docker's --ip-masq option" },
};

export const net: Group = {
  name: "net",
  summary: "Configure and troubleshoot the overlay network",
  examples: [
    ["net status", "Show the overlay status of this host"],
    ["net check", "Test connectivity to the other hosts"],
  ],
  commands: [
    {
      name: "status",
      summary: "Show this host's overlay status: subnet, device and any problem",
      options: askingOptions,
      examples: [
        ["net status", "Show the status; exits with 1 until the overlay is ready"],
        ["net status --json", "Print the status as JSON"],
      ],
      load: async () => (await import("./status.ts")).handleNetStatus,
    },
    {
      name: "leases",
      summary: "List the subnet leases and their hosts",
      options: askingOptions,
      examples: [["net leases", "List the leases of all hosts"]],
      load: async () => (await import("./status.ts")).handleLeases,
    },
    {
      name: "explain",
      positionals: "<destination>",
      summary: "Show the path from this host to an address or a service, and any missing routes or rules",
      options: {
        from: {
          type: "string",
          noVariable: true,
          describe: "Service that connects, whose networks are checked too",
        },
        ...askingOptions,
      },
      examples: [
        ["net explain 10.5.34.7", "Explain the path to a container on another host"],
        ["net explain web:8080", "Follow a request from a service's name to its replicas"],
        ["net explain db --from web.shop", "Check whether one service may connect to another"],
        ["net explain localhost:80", "Follow a request to a published port"],
        ["net explain 1.1.1.1", "Explain the path to an address outside the overlay"],
      ],
      load: async () => (await import("./explain.ts")).handleExplain,
    },
    {
      name: "check",
      positionals: "[peer..]",
      summary: "Probe other hosts through the overlay for reachability, latency, MTU and checksum errors",
      options: {
        ...askingOptions,
        port: {
          type: "string",
          default: "1",
          describe:
            "TCP port to probe on each host; it does not need to be open. By default, ports 53 and 2379 are tried too",
        },
        fix: {
          type: "boolean",
          describe: "Disable checksum offload on the overlay device if it causes packet loss",
        },
      },
      examples: [
        ["net check", "Probe all hosts, and suggest a fix for each failure"],
        ["net check h2 10.5.34.7", "Probe only the hosts with these names, or overlay or public addresses"],
      ],
      load: async () => (await import("./check.ts")).handleCheck,
    },
    {
      name: "rotate-keys",
      summary: "Replace the WireGuard keys of all hosts",
      options: {
        ...askingOptions,
        timeout: {
          type: "string",
          default: "60s",
          describe: "Time to wait for the hosts to publish new keys; 0 waits forever",
        },
      },
      examples: [["net rotate-keys", "Replace the keys; exits with 1 if a host has not done so in time"]],
      load: async () => (await import("./rotate-keys.ts")).handleRotateKeys,
    },
    firewall,
    config,
    cni,
    {
      name: "docker-opts",
      summary: "Print Docker daemon options, like flannel's mk-docker-opts.sh",
      options: { ...dockerOptions, ...explicitOutputOption },
      examples: [
        ["net docker-opts -c", "Print all options in one variable, DOCKER_OPTS"],
        ["net docker-opts -d /run/docker_opts.env", "Write the options to a file for EnvironmentFile="],
      ],
      load: async () => (await import("./docker-opts.ts")).handleDockerOpts,
    },
  ],
};
