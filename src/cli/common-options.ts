/** Options that several commands share. */
import type { Options } from "yargs";
import type { Arguments, Option } from "./command.ts";
import { usageError } from "./errors.ts";

/** A switch that only the command line can set. A forgotten environment variable must not choose data or confirm a loss. */
export function explicitSwitch(describe: string): Option {
  return { type: "boolean", noVariable: true, describe };
}

/** Like `explicitSwitch`, for a flag with a value. */
export function explicitValue(describe: string, defaultDescription?: string): Option {
  return { type: "string", noVariable: true, describe, ...(defaultDescription && { defaultDescription }) };
}

/** Like `explicitValue`, for a flag that can be repeated. */
export function explicitList(describe: string, defaultDescription?: string): Option {
  return { ...explicitValue(describe, defaultDescription), isRepeatable: true };
}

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
    defaultDescription: `${defaultEndpoint}; https if --cacert or --cert is set`,
    describe: "Comma-separated client URLs of agents; the first reachable one is used",
  },
  credentials: {
    type: "string",
    describe: "File written by agent credentials create, which holds the endpoints, certificate and key",
    defaultDescription: "the current context; see agent context",
  },
  user: {
    type: "string",
    describe:
      "User to authenticate as, NAME or NAME:PASSWORD. A missing password is read from $AGENT_PASSWORD or prompted for",
  },
  cacert: { type: "string", describe: "Path to the CA bundle that verifies the agents' certificates" },
  cert: { type: "string", describe: "Path to the client certificate" },
  key: { type: "string", describe: "Path to the private key of --cert" },
};

/** The same for commands that also read etcdctl's variables, which come before the default (store-connection.ts). */
export const storeConnectionOptions: Readonly<Record<string, Options>> = {
  ...connectionOptions,
  endpoint: {
    ...connectionOptions.endpoint,
    defaultDescription: `$ETCDCTL_ENDPOINTS, or ${defaultEndpoint}`,
  },
};

/** Table for people, JSON for programs. */
export const outputOption: Readonly<Record<string, Options>> = {
  output: {
    alias: ["o", "w", "write-out"],
    type: "string",
    choices: ["table", "json"],
    default: "table",
    describe: "Output format",
  },
};

/** For a command whose output other programs read. AGENT_OUTPUT must not change what they get. */
export const explicitOutputOption: Readonly<Record<string, Option>> = {
  output: { ...outputOption.output, alias: "o", noVariable: true },
};

/** For a command whose only format is JSON. */
export function jsonOption(describe: string): Readonly<Record<string, Option>> {
  return { output: { alias: "o", type: "string", choices: ["json"], noVariable: true, describe } };
}

export const forceOption: Readonly<Record<string, Option>> = {
  force: explicitSwitch("Stop healthy members of a clustered database although another member is down"),
};

export const forceRolloutOption: Readonly<Record<string, Option>> = {
  force: explicitSwitch("Go on although a route begins to fail, or a member of a clustered database is down"),
};

export const startEmptyOption: Readonly<Record<string, Option>> = {
  "start-empty": explicitSwitch("Go on without data that is no longer mounted, or has not been imported"),
};

export const leaveDataOption: Readonly<Record<string, Option>> = {
  "leave-data": explicitSwitch("Go on although data stays behind that no other replica or host has"),
};

/** For commands that start a rollout. */
export const rolloutOptions: Readonly<Record<string, Option>> = {
  detach: {
    type: "boolean",
    alias: "d",
    describe: "Return once the change is accepted, without waiting for the rollout",
  },
  ...outputOption,
  ...connectionOptions,
};

export const verboseOption: Readonly<Record<string, Option>> = {
  verbose: explicitSwitch("Show the version and the replicas of each service as they change"),
};

export const periodOptions = {
  since: {
    type: "string",
    describe: "Start at 13:28, yesterday or 2026-03-01T12:00:00Z, or this long ago, such as 10m or 7d",
  },
  until: { type: "string", describe: "End at this time, or this long ago" },
} as const;

export const rollbackSecretOptions = {
  "keep-secrets": { type: "boolean", describe: "Keep the current values of secrets, which is the default" },
  "old-secrets": explicitSwitch("Also bring back the old values of secrets that have changed since"),
} as const;

/** Throws CliError. */
export function keepsSecrets(given: Arguments): boolean {
  if (given.flag("keep-secrets") && given.flag("old-secrets"))
    throw usageError("--keep-secrets and --old-secrets contradict each other; pass one");
  return !given.flag("old-secrets");
}
