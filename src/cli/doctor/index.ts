/** `agent doctor`: checks this host and its links to the others. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";

const { user, cacert, cert, key } = connectionOptions;

export const doctor: Action = {
  name: "doctor",
  positionals: "[run-flag..]",
  summary: "Check this host and its links to the others, and say how to fix each problem",
  options: {
    "data-dir": {
      type: "string",
      describe: "Path to the data directory of the agent to check",
      defaultDescription: "that of the running agent or argosy.service, or /var/lib/argosy",
    },
    backend: {
      type: "string",
      choices: ["vxlan", "wireguard", "ipip", "udp", "host-gw"],
      describe: "Overlay backend to check the kernel for",
      defaultDescription: "the configured one; vxlan before agent init",
    },
    ...{ user: user!, cacert: cacert!, cert: cert!, key: key! },
    ...outputOption,
  },
  examples: [
    ["doctor", "Check this host; exit with code 1 if there is a problem"],
    ["doctor -o json", "Print the results as JSON"],
    ["doctor --backend wireguard", "Check whether this host can encrypt the overlay"],
    ["doctor -- --config-file agent.conf", "Check a stopped agent that agent run starts with these flags"],
  ],
  load: async () => (await import("./handler.ts")).handleDoctor,
};
