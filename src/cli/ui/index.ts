/** `agent ui`. */
import type { Action } from "../command.ts";
import { connectionOptions, explicitOutputOption } from "../common-options.ts";

export const ui: Action = {
  name: "ui",
  summary: "Serve the dashboard on loopback with your credentials, and print a login link",
  options: {
    port: {
      type: "string",
      describe: "TCP port on 127.0.0.1; 0 selects a free one",
      defaultDescription: "2390, or a free port if that is in use",
    },
    ...connectionOptions,
    ...explicitOutputOption,
  },
  examples: [
    ["ui", "Serve the dashboard as root on a server"],
    ["ui --credentials alice.credentials", "Serve it on a laptop, with what that file's role allows"],
  ],
  load: async () => (await import("./handler.ts")).handleUi,
};
