/** The commands that manage access to a cluster created by `agent init`: tokens, credentials, the CA and the recovery key. */
import type { Options } from "yargs";
import type { Action, Group, Option } from "../command.ts";
import {
  connectionOptions,
  explicitList,
  explicitSwitch,
  explicitValue,
  outputOption,
} from "../common-options.ts";
import { sshOption } from "../context/index.ts";

function action(line: string, summary: string, load: Action["load"], more: Partial<Action> = {}): Action {
  const [, name = "", positionals = ""] = line.split(" ");
  const examples: Action["examples"] = [
    [line.replace(/<(\w+)\.*>/, (_, word: string) => word.toUpperCase()), summary],
  ];
  return {
    name,
    positionals,
    summary,
    examples,
    load,
    ...more,
    options: { ...more.options, ...outputOption, ...connectionOptions },
  };
}

const tokens = () => import("./token.ts");

export const token: Group = {
  name: "token",
  summary: "Manage the tokens with which hosts join",
  examples: [["token create --role worker", "Print a token for agent join"]],
  commands: [
    action("token create", "Create a join token and print it", async () => (await tokens()).handleCreate, {
      options: {
        role: {
          type: "string",
          choices: ["server", "worker", "witness"],
          default: "worker",
          describe:
            "Role of the joining host; a witness is a server that only votes. A worker token works for any number of hosts, and the others once",
        },
        ttl: { type: "string", default: "1h", describe: "Time until the token expires" },
      },
      examples: [
        ["token create --role server", "Create a token for one server"],
        ["token create --role worker --ttl 24h", "Create a token that workers can use for a day"],
      ],
    }),
    action(
      "token list",
      "List the join tokens, without their secrets",
      async () => (await tokens()).handleList,
    ),
    action(
      "token revoke <token..>",
      "Revoke join tokens, given by ID or in full",
      async () => (await tokens()).handleRevoke,
    ),
  ],
};

const credentialsModule = () => import("./credentials.ts");
const fileOptions: Readonly<Record<string, Options>> = {
  out: {
    type: "string",
    describe: "File to write, or for an application the directory",
    defaultDescription:
      "NAME.credentials, or NAME/ for an application; renewing your own replaces their file",
  },
  ttl: { type: "string", default: "2160h", describe: "Time until the certificate expires" },
  "ssh-key": explicitValue(
    "File with the holder's public ssh key, which every server then lets reach the API and nothing else",
  ),
  ...sshOption("as with your own credentials, but with --ssh-key as the user argosy-api"),
};

const budgetOption = (describe: string): Option => explicitValue(describe, "no limit");

export const credentials: Group = {
  name: "credentials",
  summary: "Manage the certificates of people and applications",
  examples: [
    ["credentials create alice --role admin", "Write alice.credentials, for use with --credentials"],
  ],
  commands: [
    action(
      "credentials create <name>",
      "Create a user and write its certificate and key",
      async () => (await credentialsModule()).handleCreate,
      {
        options: {
          role: {
            type: "string",
            choices: ["admin", "operator", "deployer", "viewer", "metrics"],
            describe:
              "A viewer reads the state of units and hosts, an operator also changes units, and an admin may do everything. A deployer manages only the containers of --project, and metrics reads only /metrics",
          },
          project: explicitList("Project of a deployer, or a pattern such as 'pr-*'; may be repeated"),
          "delete-data": explicitSwitch("Let a deployer delete the volumes and secrets of its projects"),
          domain: explicitList(
            "Host name for a deployer's routes, or a pattern such as 'pr-*.example.com'; may be repeated",
            "any that is free",
          ),
          "max-memory": budgetOption("Sum of the memory limits of a deployer's replicas, such as 4G"),
          "max-cpus": budgetOption("Sum of the CPU limits of a deployer's replicas, such as 2.5"),
          "max-disk": budgetOption("Size of a deployer's volumes and pushed images, such as 20G"),
          "max-replicas": budgetOption("Number of a deployer's replicas"),
          "low-priority": explicitSwitch(
            "Let other replicas preempt a deployer's when memory or CPU is short",
          ),
          "allow-link-local": explicitSwitch(
            "Let a deployer's containers reach link-local addresses, such as a cloud's metadata service",
          ),
          prefix: { type: "string", describe: "Key prefix that an application may read and write" },
          "existing-user": {
            type: "boolean",
            describe: "Issue the certificate for a user that the store already has, with that user's roles",
          },
          ...fileOptions,
        },
        examples: [
          ["credentials create alice --role operator", "Write alice.credentials, for use with --credentials"],
          [
            "credentials create ci --role deployer --project shop",
            "Let CI deploy one project, without access to the hosts",
          ],
          [
            "credentials create previews --role deployer --project 'pr-*' --max-memory 4G --low-priority",
            "Give previews a budget",
          ],
          [
            "credentials create shop --prefix /shop/",
            "Write shop/ca.pem, cert.pem and key.pem for any etcd client",
          ],
        ],
      },
    ),
    action(
      "credentials renew <name>",
      "Write a new certificate; earlier ones stay valid until they expire",
      async () => (await credentialsModule()).handleRenew,
      { options: fileOptions },
    ),
    action("credentials list", "List the credentials", async () => (await credentialsModule()).handleList),
    action(
      "credentials revoke <name..>",
      "Revoke credentials and close their connections",
      async () => (await credentialsModule()).handleRevoke,
    ),
  ],
};

const authority = () => import("./ca.ts");

export const ca: Group = {
  name: "ca",
  summary: "Manage the cluster's certificate authority",
  examples: [["ca rotate", "Replace the CA without an outage"]],
  commands: [
    action(
      "ca status",
      "Show the CA, and what still uses the previous one",
      async () => (await authority()).handleStatus,
    ),
    action(
      "ca rotate",
      "Create a new CA and move all hosts to it",
      async () => (await authority()).handleRotate,
    ),
    action(
      "ca retire",
      "Stop trusting the previous CA now, which invalidates its credentials and tokens",
      async () => (await authority()).handleRetire,
    ),
  ],
};

export const recoveryKey: Action = {
  name: "recovery-key",
  positionals: "[rotate]",
  summary: "Print or replace the key that is needed to restore a snapshot of this cluster",
  options: { ...connectionOptions, ...outputOption },
  examples: [
    ["recovery-key > recovery.key", "Save the key; store it apart from the snapshots"],
    ["recovery-key rotate > new.key", "Replace the key; earlier snapshots still need the old one"],
  ],
  load: async () => (await authority()).handleRecoveryKey,
};
