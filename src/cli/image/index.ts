/** `agent image` and `agent registry`. */
import type { Options } from "yargs";
import type { Group } from "../command.ts";
import { connectionOptions, explicitSwitch, outputOption } from "../common-options.ts";

const handlers = () => import("./handlers.ts");
const logins = () => import("./logins.ts");
const common = { ...outputOption, ...connectionOptions };

export const engineOption: Readonly<Record<"engine", Options>> = {
  engine: {
    type: "string",
    choices: ["podman", "docker"],
    describe: "The local program that builds or has the images",
    defaultDescription: "podman, then Docker",
  },
};

export const image: Group = {
  name: "image",
  summary: "Push container images to the cluster, list them and remove unused ones",
  examples: [["image push shop:1.4", "Send a local image to the cluster"]],
  commands: [
    {
      name: "push",
      summary: "Send an image from podman, Docker or an archive to the cluster",
      positionals: "<name>",
      options: {
        archive: {
          type: "string",
          describe: "Read the image from this output of docker save or podman save; - is standard input",
        },
        ...engineOption,
        ...common,
      },
      examples: [
        [
          "image push shop:1.4",
          "Send the layers that the cluster lacks; a service file can then name shop:1.4",
        ],
        ["image push shop:1.4 --archive shop.tar", "Send the image in an archive under this name"],
      ],
      load: async () => (await handlers()).handlePush,
    },
    {
      name: "list",
      summary: "List the images of kept versions, and the pushed images",
      options: common,
      examples: [["image list", "Show each image's size, hosts and services"]],
      load: async () => (await handlers()).handleList,
    },
    {
      name: "remove",
      summary: "Remove a pushed tag; versions that use the image keep it",
      positionals: "<name>",
      options: common,
      examples: [["image remove shop:1.3", "Let the cleanup delete the image once no kept version uses it"]],
      load: async () => (await handlers()).handleRemove,
    },
    {
      name: "prune",
      summary: "Remove unused images from all hosts now",
      options: {
        all: explicitSwitch("Also remove the pushed tags that no kept version uses"),
        ...common,
      },
      examples: [["image prune", "Remove the images that no kept version and no pushed tag uses"]],
      load: async () => (await handlers()).handlePrune,
    },
    {
      name: "refresh",
      summary: "Update the images of HAProxy and restic on the hosts that run them",
      options: {
        tool: {
          type: "string",
          choices: ["haproxy", "restic"],
          noVariable: true,
          describe: "Update only the image of this program",
        },
        ...common,
      },
      examples: [["image refresh", "Look up both tags again, and replace the proxies while they serve"]],
      load: async () => (await import("../ingress/refresh.ts")).handleRefresh,
    },
  ],
};

export const registry: Group = {
  name: "registry",
  summary: "Manage the cluster's logins for private image registries",
  examples: [["registry login ghcr.io", "Log in once for all hosts"]],
  commands: [
    {
      name: "login",
      summary: "Check a login with the registry, and store it encrypted",
      positionals: "<registry>",
      options: {
        username: {
          type: "string",
          alias: "u",
          describe: "User name at the registry",
          defaultDescription: "a prompt",
        },
        "password-stdin": {
          type: "boolean",
          describe: "Read the password from standard input, even on a terminal",
        },
        ...common,
      },
      examples: [
        ["registry login registry.example.com", "Prompt for the user name and the password"],
        ["registry login registry.gitlab.com/team", "Use this login only for the images below that path"],
        [
          "registry login ghcr.io --username ci --password-stdin",
          "Read the password or token from standard input",
        ],
      ],
      load: async () => (await logins()).handleLogin,
    },
    {
      name: "list",
      summary: "List the logins, without their passwords",
      options: common,
      examples: [["registry list", "Show registries and user names"]],
      load: async () => (await logins()).handleList,
    },
    {
      name: "logout",
      summary: "Delete a login",
      positionals: "<registry>",
      options: common,
      examples: [["registry logout ghcr.io", "Delete the stored login"]],
      load: async () => (await logins()).handleLogout,
    },
  ],
};
