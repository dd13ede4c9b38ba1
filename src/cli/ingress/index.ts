/** `agent route` and `agent ingress`. */
import type { IngressSettings } from "../../apps/spec/ingress.ts";
import type { Group, Option } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

const handlers = () => import("./handlers.ts");
const common = { ...outputOption, ...connectionOptions };

const value = (describe: string, defaultDescription?: string): Option => ({
  type: "string",
  describe,
  noVariable: true,
  ...(defaultDescription && { defaultDescription }),
});
const toggle = (describe: string): Option => ({ type: "boolean", describe, noVariable: true });

/** The flag of each setting. */
export const settingFlags: Readonly<Record<keyof IngressSettings, readonly [string, Option]>> = {
  hosts: ["hosts", value("Run the proxy only on hosts with this metadata (KEY=VALUE,...)", "all hosts")],
  image: [
    "image",
    value("HAProxy image for hosts without a recent haproxy", "docker.io/library/haproxy:3.2"),
  ],
  trustedProxies: [
    "trusted-proxies",
    value("Addresses and networks whose X-Forwarded-For counts (CIDR,...)"),
  ],
  proxyProtocol: ["proxy-protocol", toggle("Expect the PROXY protocol from the trusted proxies")],
  noAccessLog: ["skip-access-log", toggle("Do not log requests")],
  ignoreLabels: ["ignore-labels", toggle("Do not make routes from Traefik and Caddy labels")],
  acmeDirectory: ["acme-directory", value("URL of the CA's ACME directory", "Let's Encrypt")],
  acmeEmail: ["acme-email", value("Contact address of the ACME account")],
  acmeRoots: ["acme-roots", value("PEM file with the CA that verifies the directory's TLS certificate")],
  acmeProfile: ["acme-profile", value("Certificate profile to order, such as shortlived")],
  eabKeyId: ["eab-key-id", value("Key ID for external account binding")],
  eabSecret: ["eab-secret", value("Secret that holds the HMAC key for external account binding")],
  dnsCommand: ["dns-command", value("Program on all servers that sets the TXT records of DNS-01 challenges")],
  dnsSecret: ["dns-secret", value("Secret with NAME=VALUE lines for the environment of --dns-command")],
  skipNameCheck: ["skip-name-check", toggle("Order certificates without checking that the name leads here")],
};

export const route: Group = {
  name: "route",
  summary: "Inspect the HTTP routes of services",
  examples: [["route list", "Show each URL with its state and certificate"]],
  commands: [
    {
      name: "list",
      summary: "List the routes with their state, certificate and traffic",
      positionals: "",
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
      positionals: "",
      options: common,
      examples: [["ingress status", "Show which hosts serve routes"]],
      load: async () => (await handlers()).handleStatus,
    },
    {
      name: "set",
      summary: "Change some settings, and keep the others",
      positionals: "",
      options: {
        ...Object.fromEntries(Object.values(settingFlags)),
        reset: toggle("Restore the defaults of all other settings"),
        ...common,
      },
      examples: [
        ["ingress set --trusted-proxies 10.0.0.0/24", "Trust the headers of a load balancer"],
        ["ingress set --hosts= --proxy-protocol=false", "Restore two defaults"],
      ],
      load: async () => (await handlers()).handleSet,
    },
  ],
};
