/** `agent backup`, and the options that `agent volume` and `agent init` share with it. */
import type { Action, Group, Option } from "../command.ts";
import {
  connectionOptions,
  explicitList,
  explicitSwitch,
  explicitValue,
  outputOption,
} from "../common-options.ts";
import { projectOption } from "../project/index.ts";

const handlers = () => import("./handlers.ts");
const common = { ...outputOption, ...connectionOptions };

export const repositoryOptions: Readonly<Record<string, Option>> = {
  "password-file": explicitValue(
    "File with the repository's password, or - for standard input",
    "$RESTIC_PASSWORD, $RESTIC_PASSWORD_FILE, or a hidden prompt",
  ),
  "s3-access-key-file": explicitValue("File with the S3 access key ID", "$AWS_ACCESS_KEY_ID"),
  "s3-secret-key-file": explicitValue("File with the S3 secret key", "$AWS_SECRET_ACCESS_KEY"),
  "s3-region": explicitValue("Region of the S3 bucket", "$AWS_DEFAULT_REGION"),
  "s3-cacert": explicitValue("File with the CA certificate of the S3 server"),
  "ssh-key-file": explicitValue("File with the private SSH key for SFTP, without a passphrase"),
  "ssh-known-hosts-file": explicitValue("File with the SFTP server's host key, as ssh-keyscan prints it"),
  image: explicitValue(
    "Image of restic, for hosts where it is not installed",
    "docker.io/restic/restic:0.18.1",
  ),
};

export const atOption: Readonly<Record<string, Option>> = {
  at: explicitValue(
    "Use the newest backup or snapshot up to this time: 2026-03-01T04:00:00Z, 2026-03-01 (its end, in UTC) or 2h or 7d (ago)",
    "the newest",
  ),
};

export const restoreOptions: Readonly<Record<string, Option>> = {
  ...atOption,
  exact: explicitSwitch("Fail unless a snapshot or backup has exactly the time of --at"),
  from: explicitValue("Use a snapshot or backup of this other volume"),
  backup: explicitSwitch("Use a backup, although a snapshot may be closer to the time of --at"),
  only: explicitSwitch("Do not restore the other volumes of the replica"),
  all: explicitSwitch("Restore every volume whose host is down or whose directory is missing"),
};

export const volumeBackup: Action = {
  name: "backup",
  summary: "Back up a volume now, with the other volumes of its replica",
  positionals: "<volume>",
  options: common,
  examples: [["volume backup db/data", "Back up the volume and wait for the result"]],
  load: async () => (await handlers()).handleVolumeBackup,
};

export const backup: Group = {
  name: "backup",
  summary: "Back up the volumes and the store with restic",
  examples: [
    ["backup setup /mnt/backups", "Back up daily to a directory that all hosts share"],
    ["backup status", "Show the last backup of each volume"],
  ],
  commands: [
    {
      name: "setup",
      summary:
        "Set the repository and its credentials; the schedule and retention stay as they are unless given",
      positionals: "<repository>",
      options: {
        ...repositoryOptions,
        schedule: explicitValue("Calendar or cron expression, in UTC unless it names a time zone", "daily"),
        "keep-last": explicitValue("Number of most recent backups to keep", "3"),
        "keep-hourly": explicitValue("Number of hours for which to keep one backup each", "0"),
        "keep-daily": explicitValue("Number of days for which to keep one backup each", "7"),
        "keep-weekly": explicitValue("Number of weeks for which to keep one backup each", "4"),
        "keep-monthly": explicitValue("Number of months for which to keep one backup each", "6"),
        "freeze-limit": explicitValue("Longest pause of a replica, after which its backup fails", "60s"),
        adopt: explicitSwitch("Take over a repository that holds the backups of another cluster"),
        ...common,
      },
      examples: [
        [
          "backup setup s3:https://s3.example.com/backups --password-file pw",
          "Use S3, with the keys from the environment",
        ],
        [
          "backup setup sftp:backup@nas:/srv/argosy --ssh-key-file key --ssh-known-hosts-file hosts",
          "Use SFTP, and prompt for the repository's password",
        ],
        [
          "backup setup /mnt/backups --schedule hourly --keep-hourly 24",
          "Use a directory that all hosts share",
        ],
      ],
      load: async () => (await handlers()).handleSetup,
    },
    {
      name: "status",
      summary:
        "Show the settings and the last backups; exits with 1 if one is failed, overdue, missing or damaged",
      options: common,
      examples: [["backup status", "Show times, pauses and problems"]],
      load: async () => (await handlers()).handleStatus,
    },
    {
      name: "list",
      summary: "List the backups in the repository",
      positionals: "[volume]",
      options: common,
      examples: [["backup list db/data", "Show the times to which db/data can be restored"]],
      load: async () => (await handlers()).handleList,
    },
    {
      name: "run",
      summary: "Back up all volumes and the store now, verify the repository, and remove expired backups",
      options: { ...projectOption("Back up only the volumes of this project, as a deployer can"), ...common },
      examples: [
        ["backup run", "Run a backup and wait for the result"],
        ["backup run -p shop", "Back up a project before a migration"],
      ],
      load: async () => (await handlers()).handleRun,
    },
    {
      name: "verify",
      summary: "Check the repository and read the next part of its data; exits with 1 unless it is intact",
      options: { all: explicitSwitch("Read all data"), ...common },
      examples: [["backup verify --all", "Read every backup and wait for the result"]],
      load: async () => (await handlers()).handleVerify,
    },
    {
      name: "dump",
      summary: "Print the saved output of a service's backup command",
      positionals: "<volume>",
      options: { ...atOption, ...common },
      examples: [["backup dump db/data > db.sql", "Save the newest dump to a file"]],
      load: async () => (await handlers()).handleDump,
    },
    {
      name: "restore",
      summary: "Restore a database, loading its dump with the command after --; the previous data is kept",
      positionals: "<service> [command..]",
      needsDashes: true,
      options: {
        ...atOption,
        "stop-client": explicitList(
          "Stop this client meanwhile, besides the services that depend on the database",
        ),
        copies: explicitSwitch("Undo the restores since the time of --at, from the copies that they kept"),
        detach: explicitSwitch("Return once the operation has started"),
        ...common,
      },
      examples: [
        [
          "backup restore db.shop --stop-client web.shop -- psql --quiet",
          "Replace the database with its newest dump",
        ],
        ["backup restore db.shop --copies --at 2h", "Undo the restores of the last two hours"],
      ],
      load: async () => (await import("./restore.ts")).handleServiceRestore,
    },
    {
      name: "remove",
      summary: "Permanently delete the backups of a removed volume, or of the removed volumes of a project",
      positionals: "<volume-or-project>",
      options: { confirm: explicitValue("The same name again, to confirm without a prompt"), ...common },
      examples: [
        ["backup remove db.staging/data", "Delete the backups of one removed volume"],
        ["backup remove 'pr-*' --confirm 'pr-*'", "Delete those of all removed previews"],
      ],
      load: async () => (await handlers()).handleRemove,
    },
    {
      name: "disable",
      summary: "Stop scheduled backups; manual backups and restores remain possible",
      options: common,
      examples: [["backup disable", "Stop the schedule until the next agent backup setup"]],
      load: async () => (await handlers()).handleDisable,
    },
  ],
};
