/** Options that several commands share. */
import type { Options } from "yargs";
import type { Arguments } from "./command.ts";

export const defaultEndpoint = "http://127.0.0.1:2379";

/** `--endpoint`, or this host: with TLS if a TLS flag is given. */
export function endpointOf(given: Arguments): string {
  const wantsTls = given.maybe("cacert") || given.maybe("cert");
  return given.maybe("endpoint") ?? (wantsTls ? defaultEndpoint.replace("http:", "https:") : defaultEndpoint);
}

/** Where the agent's API is, and who asks (connect.ts). */
export const connectionOptions: Readonly<Record<string, Options>> = {
  endpoint: {
    alias: "endpoints",
    type: "string",
    defaultDescription: `${defaultEndpoint}, with --cacert or --cert https`,
    describe: "client URL of any agent of the cluster; of several, with commas, the first that is there",
  },
  user: {
    type: "string",
    describe:
      "where auth is on: NAME, whose password is in $AGENT_PASSWORD or is asked for, or NAME:PASSWORD",
  },
  cacert: { type: "string", describe: "with https: authorities that sign the agents' certificates" },
  cert: { type: "string", describe: "with https: certificate to show, where agents ask for one" },
  key: { type: "string", describe: "its private key" },
};

/** The same for commands that also read etcdctl's variables, which come before the default (store-connection.ts). */
export const storeConnectionOptions: Readonly<Record<string, Options>> = {
  ...connectionOptions,
  endpoint: {
    ...connectionOptions.endpoint,
    defaultDescription: `$ETCDCTL_ENDPOINTS, else ${defaultEndpoint}`,
  },
};

/** Table for people, JSON for programs. */
export const outputOption: Readonly<Record<string, Options>> = {
  output: {
    alias: ["o", "w", "write-out"],
    type: "string",
    choices: ["table", "json"],
    default: "table",
    describe: "form of the output",
  },
};
