/**
 * Any user of a host can read its unit files and command lines. So whatever contains a replica's private values is in files that only
 * root can read:
 *
 *     a container's variables and labels       files for podman's --env-file and --label-file
 *     a variable that is not one line          a podman secret, because such a file has no quoting
 *     its command, annotations and shares      the script that starts podman
 *     Environment= lines                       a file for EnvironmentFile=
 */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { hashOfUnitText } from "../../../../units/core/unit-file.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ContainerSpec } from "../../../spec/model/spec.ts";
import { type ReplicaUnit, storePathOf } from "./unit.ts";

type Variable = ContainerSpec["environment"][number];
type RemoteVolume = NonNullable<ContainerSpec["remoteVolumes"]>[number];

export interface PrivateFiles {
  /** The text of each file, by its path. */
  readonly texts: ReadonlyMap<string, string>;
  /** The path of the file with each podman secret's value, by the secret's name. */
  readonly podmanSecrets: ReadonlyMap<string, string>;
}

/** The main process of a one-off replica is catatonit in its pause mode, which needs nothing from the image. */
export const pausePath = "/run/argosy-pause";

/** The script's arguments are a `podman run` without private values, which it completes. Throws ServiceError. */
export function containerFiles(unit: ReplicaUnit, container: ContainerSpec, image: string): PrivateFiles {
  const { settings, files } = unit;
  const { labels = [], annotations = [], remoteVolumes = [] } = container;
  const { entrypoint, command } = settings.oneOff
    ? { entrypoint: [pausePath, "-P"], command: [] }
    : container;
  const variables = variablesOf(unit, container);
  const secrets = variables
    .filter((variable) => !isLine(assignmentOf(variable)))
    .map((variable, index) => podmanSecret(variable, index, unit));
  const words = [
    `--env-file=${files.variables}`,
    ...secrets.map(({ argument }) => argument),
    `--label-file=${files.labels}`,
    ...labels.filter((label) => !isLine(label)).map((label) => `--label=${label}`),
    ...annotations.map((annotation) => `--annotation=${annotation}`),
    ...remoteVolumes.map(
      (volume) =>
        `--volume=${remoteVolumeName(volume, settings.service)}:${volume.target}:${volume.readOnly ? "ro" : "rw"}`,
    ),
    ...(entrypoint ? [`--entrypoint=${entrypoint.length > 0 ? JSON.stringify(entrypoint) : ""}`] : []),
    "--",
    image,
    ...(command ?? []),
  ];
  const script = [
    ...remoteVolumes.map((volume) => ensureRemoteVolume(volume, settings.service)),
    `exec "$@" ${shellWords(words)}`,
  ];
  return {
    texts: new Map([
      [files.variables, linesOf(variables.map(assignmentOf).filter(isLine))],
      [files.labels, linesOf(labels.filter(isLine))],
      ...secrets.map(({ path, value }) => [path, value] as const),
      [files.script, linesOf(script)],
    ]),
    podmanSecrets: new Map(secrets.map(({ name, path }) => [name, path])),
  };
}

/** Compose may have put a password into a check's shell script, so the shell gets that through its environment. */
export function withScriptInVariable(command: readonly string[]): {
  readonly words: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
} {
  const [shell = "", flag, script, ...rest] = command;
  if (!/^(\/bin\/)?sh$/.test(shell) || flag !== "-c" || !script) return { words: command, variables: {} };
  return { words: [shell, flag, 'eval "$ARGOSY_SCRIPT"', ...rest], variables: { ARGOSY_SCRIPT: script } };
}

/** In the syntax of EnvironmentFile= (systemd.exec(5)). */
export function environmentFileText(variables: readonly Variable[]): string {
  return linesOf(variables.map(({ name, value }) => `${name}="${value.replace(/["\\`$]/g, "\\$&")}"`));
}

/** The service's own variables win over those that the agent adds. */
function variablesOf(unit: ReplicaUnit, { environment }: ContainerSpec): Variable[] {
  const { settings } = unit;
  const all = [
    ...(settings.storeAccess
      ? [{ name: "ARGOSY_STORE_DIRECTORY", value: storePathOf(unit, "systemd") }]
      : []),
    ...(settings.slot === undefined ? [] : [{ name: "ARGOSY_SLOT", value: `${settings.slot}` }]),
    ...environment,
  ];
  return [...new Map(all.map((variable) => [variable.name, variable])).values()];
}

function assignmentOf({ name, value }: Variable): string {
  return `${name}=${value}`;
}

/** podman reads a line of such a file as it is, except for comments and leading spaces. */
function isLine(text: string): boolean {
  return !/^[#\s]|[\r\n]/.test(text);
}

function podmanSecret(
  { name: variable, value }: Variable,
  index: number,
  { name: unit, files }: ReplicaUnit,
): { name: string; path: string; value: string; argument: string } {
  // The rest of the name would be read as further options, which could name another replica's secret.
  if (variable.includes(","))
    throw new ServiceError(
      "services.invalid",
      `the variable ${variable} has several lines, so its name cannot contain a comma; rename it`,
    );
  // A name has at most 64 characters.
  const name = `argosy-${hashOfUnitText(unit)}-${index}`;
  const argument = `--secret=${name},type=env,target=${variable}`;
  return { name, path: `${files.variables}.${index}`, value, argument };
}

/** The device of a tmpfs is only a name, which another project may use too. */
function remoteVolumeName({ type, device, options }: RemoteVolume, service: string): string {
  const source = type === "tmpfs" ? `${projectOf(service)}/${device}` : device;
  return `argosy-${type}-${hashOfUnitText(`${source}\n${options}`).slice(0, 20)}`;
}

/** podman mounts the share while a container uses it. It would create an empty local volume in place of a missing one. */
function ensureRemoteVolume(volume: RemoteVolume, service: string): string {
  const { type, device, options } = volume;
  const name = remoteVolumeName(volume, service);
  const flags = shellWords([`--opt=type=${type}`, `--opt=device=${device}`, `--opt=o=${options || "rw"}`]);
  const exists = `podman volume exists ${name}`;
  return `${exists} || podman volume create ${flags} ${name} >/dev/null || ${exists} || exit 125`;
}

function shellWords(words: readonly string[]): string {
  return words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
}

function linesOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}
