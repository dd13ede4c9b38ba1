/** `agent volume`. */
import { atOption, restoreOptions, volumeBackup } from "../backup/index.ts";
import type { Group, Option } from "../command.ts";
import {
  connectionOptions,
  explicitSwitch,
  explicitValue,
  forceOption,
  outputOption,
} from "../common-options.ts";

const common = { ...outputOption, ...connectionOptions };

const to = (defaultDescription: string): Option =>
  explicitValue("Host that gets the volume", defaultDescription);
const taskOptions = {
  detach: { type: "boolean", describe: "Do not wait for the result" },
  ...common,
} as const;

export const volume: Group = {
  name: "volume",
  summary: "Manage the data of services: import, export, move, back up and restore volumes",
  examples: [
    ["volume list", "Show where each volume is, and its last backup"],
    ["volume move db/data --to h2", "Move the volume data of the service db, with its replica"],
  ],
  commands: [
    {
      name: "list",
      summary: "List the volumes",
      options: common,
      examples: [["volume list", "Show hosts, sizes and last backups"]],
      load: async () => (await import("./inspect.ts")).handleList,
    },
    {
      name: "status",
      summary: "Show a volume, its latest operation and its kept copies",
      positionals: "<volume>",
      options: common,
      examples: [
        ["volume status db/data", "Show the volume data of the service db"],
        ["volume status db", "Select the only volume of a service"],
      ],
      load: async () => (await import("./inspect.ts")).handleStatus,
    },
    {
      name: "import",
      summary: "Fill a volume from a directory or a tar archive; the previous data is kept",
      positionals: "<volume> <source>",
      options: { to: to("its current host"), ...taskOptions },
      examples: [
        ["volume import db/data /srv/postgres", "Copy a local directory, before or after deploying db"],
        ["volume import db/data data.tar.gz --to h2", "Unpack an archive on h2"],
        ["volume import db/data -", "Read a tar archive from standard input"],
      ],
      load: async () => (await import("./import.ts")).handleImport,
    },
    {
      name: "export",
      summary: "Copy a volume, or one of its restore points, to a directory or a tar archive",
      positionals: "<volume> <destination>",
      options: {
        stop: explicitSwitch("Stop the replicas during the export, instead of pausing them for a copy"),
        at: { ...atOption.at!, defaultDescription: "the present files" },
        exact: restoreOptions.exact!,
        backup: restoreOptions.backup!,
        copy: explicitValue("Export this kept copy instead; agent volume status lists them"),
        ...common,
      },
      examples: [
        ["volume export db/data data.tar --stop", "Write an archive; the name ends in .tar, .tar.gz or .tgz"],
        ["volume export db/data old --copy 1", "Copy a kept copy into a new or empty directory"],
        ["volume export db/data last-week --at 7d", "Copy the newest snapshot or backup of a week ago"],
        ["volume export web/uploads -", "Write a tar archive to standard output"],
      ],
      load: async () => (await import("./export.ts")).handleExport,
    },
    {
      name: "move",
      summary: "Move a volume and its replica to another host; the replica stops only for the last changes",
      positionals: "<volume>",
      options: {
        to: to("chosen by the scheduler"),
        "already-copied": explicitSwitch(
          "Confirm that you have copied the replica's host paths to that host",
        ),
        ...forceOption,
        ...taskOptions,
      },
      examples: [
        ["volume move db/data --to h2", "Move the volume to h2"],
        ["volume move db:/srv/db --to h2 --already-copied", "Run db on h2, after you copied /srv/db there"],
      ],
      load: async () => (await import("./change.ts")).handleMove,
    },
    {
      name: "promote",
      summary: "Start a project's services on its standby; the writes that it lacks stay in a kept copy",
      positionals: "<volume>",
      options: {
        to: to("the host with the newest copy"),
        force: explicitSwitch("Go on if the volume's host is up, but cannot send its last writes"),
        "dry-run": explicitSwitch("Show which writes would be lost, and change nothing"),
        ...taskOptions,
      },
      examples: [
        ["volume promote db.shop/data --dry-run", "Show what a promotion would lose"],
        ["volume promote db.shop/data", "Run shop on its standby, with all of its volumes"],
      ],
      load: async () => (await import("./change.ts")).handlePromote,
    },
    volumeBackup,
    {
      name: "restore-points",
      summary: "List the snapshots, backups and kept copies that a volume can return to",
      positionals: "<volume>",
      options: common,
      examples: [
        ["volume restore-points db.shop/data", "Show each with its size, and the flags that restore it"],
        ["volume restore-points db.shop/data -o json", "Print them as JSON"],
      ],
      load: async () => (await import("./restore-points.ts")).handleRestorePoints,
    },
    {
      name: "restore",
      summary:
        "Replace a volume with a backup, snapshot, kept copy or empty directory; the previous data is kept",
      positionals: "[volume]",
      options: {
        to: to("its current host, or another if that is down"),
        ...restoreOptions,
        copy: explicitValue("Use this kept copy instead of a backup; agent volume status lists them"),
        empty: explicitSwitch("Start with an empty volume instead of a backup"),
        ...taskOptions,
      },
      examples: [
        ["volume restore db/data", "Restore the newest backup"],
        ["volume restore db/data --at 2026-03-01T04:00:00Z --to h2", "Restore an earlier backup on h2"],
        ["volume restore db.shop/data --at 10m", "Return a volume with a standby to ten minutes ago"],
        ["volume restore db.test/data --from db.shop/data", "Fill another project from the newest snapshot"],
        ["volume restore --all", "Restore the volumes of all lost hosts"],
        ["volume restore db/data --empty", "Start db without its data"],
      ],
      load: async () => (await import("./change.ts")).handleRestore,
    },
    {
      name: "remove",
      summary: "Delete an unused volume with its kept copies, or one kept copy",
      positionals: "<volume>",
      options: {
        copy: explicitValue("Delete only this kept copy; agent volume status lists them"),
        confirm: explicitValue("The volume's ID, instead of typing it at the prompt"),
        forget: explicitSwitch(
          "Drop the records of data on hosts that are down, and leave their directories",
        ),
        ...taskOptions,
      },
      examples: [
        ["volume remove db/data", "Delete the volume after a confirmation"],
        ["volume remove db/data --copy 1 --confirm db/data", "Delete a kept copy without a prompt"],
      ],
      load: async () => (await import("./change.ts")).handleRemove,
    },
  ],
};
