/** `agent route` and `agent ingress`. */
import type { Group } from "../command.ts";
import { connectionOptions, explicitSwitch, outputOption } from "../common-options.ts";
import { settingFlags } from "./flags.ts";

const handlers = () => import("./handlers.ts");
const common = { ...outputOption, ...connectionOptions };

export const route: Group = {
  name: "route",
  summary: "Inspect the HTTP routes of services",
  examples: [["route list", "Show each URL with its state and certificate"]],
  commands: [
    {
      name: "list",
      summary: "List the routes with their state, certificate and traffic",
      options: common,
      examples: [["route list", "Show all routes, and what keeps any of them from working"]],
      load: async () => (await handlers()).handleList,
    },
  ],
};

export const ingress: Group = {
  name: "ingress",
  summary: "Configure the proxy that serves routes, and the CA of their certificates",
  examples: [["ingress set --hosts edge=true", "Serve routes only on some hosts"]],
  commands: [
    {
      name: "status",
      summary: "Show the settings, and the proxy of each host",
      options: common,
      examples: [["ingress status", "Show which hosts serve routes"]],
      load: async () => (await handlers()).handleStatus,
    },
    {
      name: "set",
      summary: "Change some settings, and keep the others",
      options: {
        ...Object.fromEntries(Object.values(settingFlags)),
        reset: explicitSwitch("Restore the defaults of all other settings"),
        ...common,
      },
      examples: [
        ["ingress set --trusted-proxies 10.0.0.0/24", "Trust the headers of a load balancer"],
        ["ingress set --address 10.0.0.100", "Keep one address working when a host fails"],
        ["ingress set --hosts= --proxy-protocol=false", "Restore two defaults"],
      ],
      load: async () => (await handlers()).handleSet,
    },
  ],
};
