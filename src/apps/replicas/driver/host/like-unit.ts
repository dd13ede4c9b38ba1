/** Runs a command like a program's own processes: with its user, environment, network and volumes. */
import { stat } from "node:fs/promises";
import type { Commands } from "../../../../host/command/commands.ts";
import { type ReplicaUnit, storePathOf } from "../core/unit.ts";
import { type Owner, processSettingsOf } from "./process-settings.ts";
import { mustRun } from "./programs.ts";

const nobody = { uid: 65534, gid: 65534 };

interface Options {
  /** The process whose mounts the command gets. Null for the host's. */
  readonly mainPid: number | null;
  readonly owner?: Owner | undefined;
  readonly directory?: string | undefined;
}

/** Under systemd. 0 if the unit has no process. */
export async function mainPidOf({ name }: ReplicaUnit, commands: Commands): Promise<number> {
  return Number(await mustRun(commands, "systemctl", ["show", "--value", "--property=MainPID", name]));
}

/** `words` go before the command. */
export async function likeUnit(
  unit: ReplicaUnit,
  driver: "systemd" | "embedded",
  { mainPid, ...given }: Options,
): Promise<{ words: string[]; environment: Record<string, string> }> {
  const { name, settings, files } = unit;
  const { owner, environment, workingDirectory } = await processSettingsOf(unit);
  const { uid, gid } = given.owner ?? owner ?? (await dynamicOwner(mainPid));
  const entering = [
    ...(settings.network === "overlay" ? [`--net=${files.namespace}`] : []),
    ...(uid === process.getuid!() && gid === process.getgid!() ? [] : [`--setuid=${uid}`, `--setgid=${gid}`]),
    ...(mainPid === null ? [] : [`--mount=/proc/${mainPid}/ns/mnt`]),
  ];
  const directory = given.directory ?? workingDirectory;
  const credentials = driver === "systemd" ? `/run/credentials/${name}` : files.secrets;
  return {
    words: [
      ...(entering.length > 0 ? ["nsenter", ...entering, "--"] : []),
      ...(directory === process.cwd() && mainPid === null
        ? []
        : ["sh", "-c", 'cd "$0" && exec "$@"', directory]),
    ],
    environment: {
      ...environment,
      ...(settings.storeAccess && { ARGOSY_STORE_DIRECTORY: storePathOf(unit, driver) }),
      ...(settings.secrets.length > 0 && { CREDENTIALS_DIRECTORY: credentials }),
    },
  };
}

/** Only the process shows the user that DynamicUser= gave it. It is root before systemd has switched, and with `ExecStart=+`. */
async function dynamicOwner(mainPid: number | null): Promise<Owner> {
  const found = await stat(`/proc/${mainPid}`).catch(() => nobody);
  return found.uid === 0 ? nobody : found;
}
