/** `agent debug`: looking into what a member keeps on its disk. */

import type { Group } from "../command.ts";
import { outputOption } from "../common-options.ts";

export const debug: Group = {
  name: "debug",
  summary: "Inspect a member's files on disk",
  examples: [["debug wal /var/lib/argosy", "Print the write-ahead log"]],
  commands: [
    {
      name: "wal",
      positionals: "<dir>",
      summary: "Print the write-ahead log of a running or stopped member; read-only, and omits values",
      options: {
        json: { type: "boolean", describe: "Print one JSON object per line" },
        ...outputOption,
        from: { type: "string", describe: "Skip entries before this index" },
      },
      examples: [
        [
          "debug wal /var/lib/argosy",
          "Print segments, records (* starts a write) and the final state; exits with 1 if the log is damaged",
        ],
        ["debug wal /var/lib/argosy --from 120000", "Print entries from index 120000"],
        [
          "debug wal /var/lib/argosy --json | jq -c 'select(.kind==\"put\")'",
          "Select the put records with jq",
        ],
      ],
      load: async () => (await import("./wal.ts")).handleWal,
    },
  ],
};
