/** The options of every fleetctl command (fleet.md 2.1), and what they come to. */
import type { Options } from "yargs";
import { registryPrefix } from "../../../units/core/registry.ts";
import type { Arguments } from "../../command.ts";
import { usageError } from "../../errors.ts";
import { sshOptions } from "../../ssh/options.ts";

const usualEndpoint = "unix:///var/run/fleet.sock";
/** Where the older way of speaking to the cluster looked for it. */
const usualStore = "http://127.0.0.1:2379,http://127.0.0.1:4001";

export const globalOptions: Readonly<Record<string, Options>> = {
  endpoint: { type: "string", describe: `where fleet's API is; default: ${usualEndpoint}` },
  driver: {
    type: "string",
    default: "API",
    describe: "API; with etcd --endpoint is the client port of an agent",
  },
  "etcd-key-prefix": { type: "string", default: registryPrefix, describe: "only this one" },
  user: {
    type: "string",
    describe: "where auth is on: NAME, whose password is in $AGENT_PASSWORD, or NAME:PASSWORD",
  },
  "ca-file": {
    alias: ["cacert", "etcd-cafile"],
    type: "string",
    describe: "authorities that sign the agents' certificates",
  },
  "cert-file": { alias: ["cert", "etcd-certfile"], type: "string", describe: "certificate to show" },
  "key-file": { alias: ["key", "etcd-keyfile"], type: "string", describe: "its private key" },
  ...sshOptions,
  "ssh-username": { type: "string", default: "core", describe: "user on the other hosts" },
  "request-timeout": { type: "string", default: "3", describe: "no effect: requests end by themselves" },
  debug: { type: "boolean", default: false, describe: "no effect" },
  "experimental-api": { type: "boolean", default: true, describe: "false is --driver=etcd" },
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
    throw usageError(`--etcd-key-prefix: units are below ${registryPrefix} only`);
  // An agent serves fleet's API where its store is, so the two drivers are one.
  const isStore = driver === "etcd" || given.maybe("experimental-api") === "false";
  return given.with({ endpoint: given.maybe("endpoint") ?? (isStore ? usualStore : usualEndpoint) });
}
