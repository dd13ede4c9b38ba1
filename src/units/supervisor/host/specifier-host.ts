/** What the specifiers of unit files stand for on this host. */
import { readFile } from "node:fs/promises";
import { hostname, release } from "node:os";
import { readAccounts } from "../../../host/processes/accounts.ts";
import type { SpecifierHost } from "../core/directives/specifiers.ts";

/** `unitDirectory` is where unit files are said to lie. An agent has a `machineId` also where the host has none. */
export async function readSpecifierHost(unitDirectory: string, machineId?: string): Promise<SpecifierHost> {
  const accounts = await readAccounts();
  const [uid, gid] = [process.getuid!(), process.getgid!()];
  const user = accounts.user(String(uid))!;
  const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");
  return {
    hostname: hostname(),
    machineId: machineId ?? (await read("/etc/machine-id")).trim(),
    bootId: (await read("/proc/sys/kernel/random/boot_id")).trim().replaceAll("-", ""),
    kernelRelease: release(),
    user: { name: user.name, uid, home: user.home, shell: user.shell },
    group: { name: accounts.groupName(gid), gid },
    osRelease: osRelease(await read("/etc/os-release")),
    unitDirectory,
    architecture: process.arch === "x64" ? "x86-64" : process.arch,
  };
}

function osRelease(text: string): Record<string, string> {
  const rows = [...text.matchAll(/^([A-Z_]+)=(?:"(.*)"|'(.*)'|(.*))$/gm)];
  return Object.fromEntries(
    rows.map(([, name, double, single, plain]) => [name, double ?? single ?? plain ?? ""]),
  );
}
