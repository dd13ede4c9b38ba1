/** The user and environment that a program's unit gives its processes. */

import { readFile } from "node:fs/promises";
import { readAccounts } from "../../../../host/processes/accounts.ts";
import { serializeUnitFile } from "../../../../units/core/unit-file.ts";
import { searchPath } from "../../../../units/supervisor/core/directives/command.ts";
import { processEnvironment } from "../../../../units/supervisor/core/directives/environment.ts";
import { parseEnvironmentFile } from "../../../../units/supervisor/core/directives/environment-file.ts";
import type { Assignment, ExecSettings } from "../../../../units/supervisor/core/directives/exec-settings.ts";
import { loadUnit } from "../../../../units/supervisor/core/directives/load-unit.ts";
import { readSpecifierHost } from "../../../../units/supervisor/host/specifier-host.ts";
import { isEnvironmentOption } from "../../../spec/model/private-values.ts";
import { withCredentialsPath } from "../core/render.ts";
import { type RenderHost, type ReplicaUnit, serviceOption } from "../core/unit.ts";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export interface ProcessSettings {
  /** Null if the user is not in /etc/passwd, as with DynamicUser=. */
  readonly owner: Owner | null;
  readonly environment: Readonly<Record<string, string>>;
  readonly workingDirectory: string;
}

export async function processSettingsOf(unit: ReplicaUnit): Promise<ProcessSettings> {
  const loaded = loadUnit(
    unit.name,
    serializeUnitFile(unit.options),
    await readSpecifierHost(unit.files.directory),
  );
  const given = new Map([["PATH", searchPath.join(":")]]);
  if (unit.settings.slot) given.set("ARGOSY_SLOT", `${unit.settings.slot}`);
  if (loaded.load !== "loaded" || loaded.body.type !== "service")
    return { owner: null, environment: Object.fromEntries(given), workingDirectory: "/" };
  const { exec } = loaded.body.service;
  const store = unit.settings.storeAccess ? [{ path: unit.files.storeVariables }] : [];
  const texts = [...exec.environmentFiles, ...store].map(({ path }) =>
    readFile(path, "utf8").catch(() => ""),
  );
  const files = (await Promise.all(texts)).map((text) => parseEnvironmentFile(text, () => {}));
  const isDynamic = /^(?:1|y|yes|t|true|on)$/i.test(serviceOption(unit, "DynamicUser") ?? "");
  const { path, optional } = exec.workingDirectory;
  return {
    owner: isDynamic ? null : await ownerOf(exec),
    environment: Object.fromEntries(processEnvironment(exec, { given, inherited: {}, files })),
    workingDirectory: optional || path === "~" ? "/" : path,
  };
}

/** What the unit's Environment= lines assign, with their specifiers expanded. */
export async function environmentOf(
  unit: ReplicaUnit,
  driver: RenderHost["driver"],
): Promise<readonly Assignment[]> {
  const lines = unit.options
    .filter(isEnvironmentOption)
    .map((option) => withCredentialsPath(option, unit, driver));
  const text = serializeUnitFile([{ section: "Service", name: "ExecStart", value: "/bin/true" }, ...lines]);
  const loaded = loadUnit(unit.name, text, await readSpecifierHost(unit.files.directory));
  if (loaded.load !== "loaded" || loaded.body.type !== "service")
    throw new Error("cannot read the Environment= lines");
  return loaded.body.service.exec.environment;
}

async function ownerOf({ user, group }: ExecSettings): Promise<Owner | null> {
  const accounts = await readAccounts();
  const account = user === null ? { uid: process.getuid!(), gid: process.getgid!() } : accounts.user(user);
  const gid = group === null ? account?.gid : accounts.gid(group);
  return account && gid !== undefined ? { uid: account.uid, gid } : null;
}
