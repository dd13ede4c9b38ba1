/** The options of every fleetctl command (fleet.md 2.1), and what they come to. */
import type { Options } from "yargs";
import { registryPrefix } from "../../../base/agent-keys.ts";
import type { Arguments } from "../../command.ts";
import { usageError } from "../../errors.ts";
import { sshOptions } from "../../ssh/options.ts";

const usualEndpoint = "unix:///var/run/fleet.sock";
/** Where the older way of speaking to the cluster looked for it. */
const usualStore = "http://127.0.0.1:2379,http://127.0.0.1:4001";

export const globalOptions: Readonly<Record<string, Options>> = {
  endpoint: { type: "string", describe: "URL of the fleet API", defaultDescription: usualEndpoint },
  driver: {
    type: "string",
    default: "API",
    describe: "API or etcd. With etcd, --endpoint is an agent's client URL",
  },
  "etcd-key-prefix": {
    type: "string",
    default: registryPrefix,
    describe: "Key prefix of fleet's data; only the default is supported",
  },
  user: {
    type: "string",
    describe:
      "User to authenticate as, NAME or NAME:PASSWORD. A missing password is read from $AGENT_PASSWORD",
  },
  "ca-file": {
    alias: ["cacert", "etcd-cafile"],
    type: "string",
    describe: "Path to the CA bundle that verifies the agents' certificates",
  },
  "cert-file": {
    alias: ["cert", "etcd-certfile"],
    type: "string",
    describe: "Path to the client certificate",
  },
  "key-file": {
    alias: ["key", "etcd-keyfile"],
    type: "string",
    describe: "Path to the private key of --cert-file",
  },
  ...sshOptions,
  "ssh-username": { type: "string", default: "core", describe: "User name for SSH connections" },
  "request-timeout": { type: "string", default: "3", describe: "No effect" },
  debug: { type: "boolean", default: false, describe: "No effect" },
  "experimental-api": {
    type: "boolean",
    default: true,
    describe: "Setting this to false is equivalent to --driver=etcd",
  },
};

/** The variable of a flag. */
export function fleetctlVariable(flag: string): string {
  return `FLEETCTL_${flag.toUpperCase().replaceAll("-", "_")}`;
}

/** With the endpoint that is meant. Throws `cli.usage`. */
export function withEndpoint(given: Arguments): Arguments {
  const driver = given.maybe("driver") ?? "API";
  if (driver !== "API" && driver !== "etcd")
    throw usageError(`unrecognized driver "${driver}"; use API or etcd`);
  const prefix = given.maybe("etcd-key-prefix") ?? registryPrefix;
  if (`${prefix}/`.replace(/\/+$/, "/") !== registryPrefix)
    throw usageError(`--etcd-key-prefix: only ${registryPrefix} is supported`);
  // An agent serves fleet's API where its store is, so the two drivers are one.
  const isStore = driver === "etcd" || given.maybe("experimental-api") === "false";
  return given.with({ endpoint: given.maybe("endpoint") ?? (isStore ? usualStore : usualEndpoint) });
}
