/** `agent net cni`: the plugin for container runtimes. */

import type { Group } from "../command.ts";
import { jsonOption, outputOption } from "../common-options.ts";

export const cni: Group = {
  name: "cni",
  summary: "Manage the CNI plugin that attaches containers to the overlay",
  examples: [
    ["net cni install", "Install the plugin in /opt/cni/bin"],
    ["net cni config > /etc/cni/net.d/10-argosy.conflist", "Configure container runtimes to use the plugin"],
  ],
  commands: [
    {
      name: "install",
      positionals: "[directory]",
      summary: "Install the CNI plugin in a directory, by default /opt/cni/bin",
      options: {
        name: {
          type: "string",
          describe: "Name to install the plugin under: argosy, flannel or loopback",
          defaultDescription: "argosy",
        },
        "cni-socket": {
          type: "string",
          describe: "Path to the agent's CNI socket",
          defaultDescription: "/run/argosy/cni.sock",
        },
        ...outputOption,
      },
      examples: [
        ["net cni install", "Install the plugin for containerd, CRI-O and Kubernetes"],
        ["net cni install /usr/lib/cni", "Install the plugin in another directory"],
        [
          "net cni install --name flannel",
          "Replace flannel's plugin, so that existing CNI configurations keep working",
        ],
      ],
      load: async () => (await import("./install.ts")).handleInstall,
    },
    {
      name: "config",
      summary: "Print a CNI network configuration for container runtimes",
      options: {
        name: { type: "string", describe: "Name of the CNI network", defaultDescription: "argosy" },
        "subnet-file": {
          type: "string",
          describe: "Path to the subnet file of the overlay network to use",
          defaultDescription: "the agent's subnet file",
        },
        ...jsonOption("Print JSON, which is the default"),
      },
      examples: [["net cni config", "Print the configuration, to save as /etc/cni/net.d/10-argosy.conflist"]],
      load: async () => (await import("./config.ts")).handleConfig,
    },
  ],
};
