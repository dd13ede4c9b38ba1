/** Keeps a replica's private values in its run directory, so that it restarts without a quorum. core/private-files.ts has the files. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { jsonOrNull } from "../../../../base/json.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { hasPrivateValues, type PrivateValues, privateValuesOf } from "../../../spec/model/private-values.ts";
import { environmentFileText, type PrivateFiles } from "../core/private-files.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { environmentOf } from "./process-settings.ts";
import { podman } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { makeReachable } from "./run-parent.ts";

const podmanTimeoutMs = 60_000;

/** Null if the replica has not been launched since it was stopped, or since the host has booted. */
export function readPrivateValues({ files }: ReplicaUnit): PrivateValues | null {
  return jsonOrNull(readOrEmpty(files.values));
}

export async function writePrivateFiles(
  unit: ReplicaUnit,
  ofContainer: PrivateFiles | null,
  host: ReplicaHost,
): Promise<void> {
  const { settings, options, files } = unit;
  const values = privateValuesOf({ ...settings, unit: options });
  if (!ofContainer && !hasPrivateValues(unit)) return;
  makeReachable(host.runDirectory);
  mkdirSync(host.runDirectory, { recursive: true, mode: 0o711 });
  mkdirSync(files.directory, { recursive: true, mode: 0o700 });
  replaceFile(files.values, JSON.stringify(values));
  if (values.unit.length > 0)
    replaceFile(files.unitVariables, environmentFileText(await environmentOf(unit, host.driver)));
  for (const [path, text] of ofContainer?.texts ?? []) replaceFile(path, text);
  for (const [name, path] of ofContainer?.podmanSecrets ?? []) {
    // Before podman 4.7, there is no --replace.
    await removePodmanSecrets([name], host);
    const { status, errors } = await podman(host.commands, ["secret", "create", name, path], podmanTimeoutMs);
    if (status !== 0) throw new Error(`podman secret create failed: ${errors}`);
  }
}

/** It is no error if they do not exist. */
export async function removePodmanSecrets(
  names: readonly string[],
  { commands }: ReplicaHost,
): Promise<void> {
  if (names.length > 0) await podman(commands, ["secret", "rm", ...names], podmanTimeoutMs);
}

/** The service manager may restart the replica at any time, and must not find half a file. */
function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o600 });
  renameSync(`${path}.new`, path);
}
