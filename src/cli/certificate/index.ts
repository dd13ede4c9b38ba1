/** `agent certificate`. */
import type { Group } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

const handlers = () => import("./handlers.ts");
const common = { ...outputOption, ...connectionOptions };

export const certificate: Group = {
  name: "certificate",
  summary: "Manage the HTTPS certificates of routes",
  examples: [["certificate list", "Show the state of each certificate"]],
  commands: [
    {
      name: "list",
      summary: "List the certificates with their state, expiry and last error",
      options: common,
      examples: [["certificate list", "Show the state of each certificate"]],
      load: async () => (await handlers()).handleList,
    },
    {
      name: "upload",
      summary: "Store a certificate and its key, to be used instead of an automatic one",
      positionals: "<file>",
      options: {
        "key-file": {
          type: "string",
          describe: "PEM file with the certificate's private key",
          defaultDescription: "the certificate's file",
        },
        ...common,
      },
      examples: [["certificate upload fullchain.pem --key-file privkey.pem", "Upload a chain and its key"]],
      load: async () => (await handlers()).handleUpload,
    },
    {
      name: "remove",
      summary: "Delete an uploaded certificate, or one that no route uses",
      positionals: "<name>",
      options: common,
      examples: [["certificate remove shop.example.com", "Return to an automatic certificate"]],
      load: async () => (await handlers()).handleRemove,
    },
    {
      name: "renew",
      summary: "Renew a certificate now, or retry a failed order",
      positionals: "<name>",
      options: common,
      examples: [["certificate renew shop.example.com", "Try again after opening port 80"]],
      load: async () => (await handlers()).handleRenew,
    },
    {
      name: "ca",
      summary: "Print the certificate of the CA that signs private names",
      options: common,
      examples: [["certificate ca", "Print the root that clients must trust, in PEM format"]],
      load: async () => (await handlers()).handleCa,
    },
  ],
};
