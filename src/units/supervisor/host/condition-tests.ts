/** The tests behind ConditionX= and AssertX= (fleet.md 11.5) on hosts without systemd. */

import { existsSync } from "node:fs";
import { access, constants, glob, lstat, readdir, readFile, stat } from "node:fs/promises";
import { availableParallelism, totalmem } from "node:os";
import { dirname } from "node:path";
import { originalEnvironment } from "../../../base/runtime-variables.ts";
import { globMatches } from "../../core/glob.ts";
import { compareVersions, conditionsHold, readComparison } from "../core/directives/conditions.ts";
import type { SpecifierHost } from "../core/directives/specifiers.ts";
import type { Condition } from "../core/directives/unit-settings.ts";
import { parseBoolean, parseSize } from "../core/directives/values.ts";
import { virtualizationIs } from "./virtualization.ts";

type Test = (parameter: string, host: SpecifierHost) => boolean | Promise<boolean>;

/** Whether all of them hold now. */
export async function holdOnHost(conditions: readonly Condition[], host: SpecifierHost): Promise<boolean> {
  const met = conditions.map(async ({ test, parameter }) => {
    // A test that fails, for whatever reason, is one that is not met.
    const outcome = async (): Promise<boolean> => (await tests[test]?.(parameter, host)) ?? false;
    return outcome().catch(() => false);
  });
  return conditionsHold(conditions, await Promise.all(met));
}

const text = (path: string): Promise<string> => readFile(path, "utf8");

/** Numbers compare with an operator; without one the least is meant. */
function amount(actual: number, read: (text: string) => number | undefined): Test {
  return (parameter) => {
    const { holds, operand } = readComparison(parameter);
    const wanted = read(operand);
    return wanted !== undefined && (holds ?? ((order) => order >= 0))(actual - wanted);
  };
}

const isMountPoint: Test = async (path) => {
  const [here, above] = [await lstat(path), await lstat(dirname(path))];
  return here.dev !== above.dev || here.ino === above.ino;
};

/** `word`, or `key=value`; a word also matches the key of a pair. */
const onKernelCommandLine: Test = async (parameter) => {
  const words = (await text("/proc/cmdline")).trim().split(/\s+/);
  return words.some((word) => word === parameter || word.startsWith(`${parameter}=`));
};

/** Several expressions, all of which must hold: patterns, or versions behind an operator. */
const isKernelVersion: Test = (parameter, { kernelRelease }) =>
  parameter
    .replaceAll(/([<>=!])\s+/g, "$1")
    .split(/\s+/)
    .every((expression) => {
      const { holds, operand } = readComparison(expression);
      return holds ? holds(compareVersions(kernelRelease, operand)) : globMatches(operand, kernelRelease);
    });

/** Bits of /proc/self/status' CapEff, by name. */
const capabilities =
  "chown dac_override dac_read_search fowner fsetid kill setgid setuid setpcap linux_immutable net_bind_service net_broadcast net_admin net_raw ipc_lock ipc_owner sys_module sys_rawio sys_chroot sys_ptrace sys_pacct sys_admin sys_boot sys_nice sys_resource sys_time sys_tty_config mknod lease audit_write audit_control setfcap mac_override mac_admin syslog wake_alarm block_suspend audit_read perfmon bpf checkpoint_restore".split(
    " ",
  );

const hasCapability: Test = async (parameter) => {
  const bit = capabilities.indexOf(parameter.toLowerCase().replace(/^cap_/, ""));
  const bounding = /^CapBnd:\s*([0-9a-f]+)/m.exec(await text("/proc/self/status"))?.[1];
  return bit >= 0 && ((BigInt(`0x${bounding}`) >> BigInt(bit)) & 1n) === 1n;
};

const isOsRelease: Test = (parameter, { osRelease }) =>
  parameter.split(/\s+/).every((expression) => {
    const [, field, rest] = /^([A-Z_]+)(.*)$/.exec(expression) ?? [];
    const { holds, operand } = readComparison(rest ?? "");
    const value = osRelease[field ?? ""] ?? "";
    return holds?.(compareVersions(value, operand)) ?? false;
  });

const isUser: Test = (parameter, { user }) =>
  parameter === user.name || parameter === String(user.uid) || (parameter === "@system" && user.uid < 1000);

/** Those that are missing are never met here: no unit finds encrypted paths, credentials or a security module with us. */
const tests: Readonly<Record<string, Test>> = {
  PathExists: async (path) => Boolean(await stat(path)),
  PathExistsGlob: async (pattern) => {
    for await (const _match of glob(pattern)) return true;
    return false;
  },
  PathIsDirectory: async (path) => (await stat(path)).isDirectory(),
  PathIsSymbolicLink: async (path) => (await lstat(path)).isSymbolicLink(),
  PathIsMountPoint: isMountPoint,
  PathIsReadWrite: (path) => access(path, constants.W_OK).then(() => true),
  DirectoryNotEmpty: async (path) => (await readdir(path)).length > 0,
  FileNotEmpty: async (path) => {
    const file = await stat(path);
    return file.isFile() && file.size > 0;
  },
  FileIsExecutable: async (path) => {
    const file = await stat(path);
    return file.isFile() && (file.mode & 0o111) !== 0;
  },
  Host: (pattern, { hostname, machineId }) =>
    pattern.toLowerCase() === machineId || globMatches(pattern.toLowerCase(), hostname.toLowerCase()),
  Architecture: (parameter, { architecture }) => parameter === architecture || parameter === "native",
  Virtualization: virtualizationIs,
  KernelCommandLine: onKernelCommandLine,
  KernelVersion: isKernelVersion,
  Capability: hasCapability,
  Memory: amount(totalmem(), parseSize),
  CPUs: amount(availableParallelism(), (count) => (/^\d+$/.test(count) ? Number(count) : undefined)),
  CPUFeature: async (flag) =>
    (/^(?:flags|Features)\s*:(.*)$/m.exec(await text("/proc/cpuinfo"))?.[1] ?? "").split(" ").includes(flag),
  Environment: (parameter) => {
    const [name, value] = parameter.split(/=(.*)/s) as [string, string?];
    const actual = originalEnvironment()[name];
    return value === undefined ? actual !== undefined : actual === value;
  },
  OSRelease: isOsRelease,
  User: isUser,
  Group: (parameter, { group }) => parameter === group.name || parameter === String(group.gid),
  ControlGroupController: async (parameter) => {
    const path = "/sys/fs/cgroup/cgroup.controllers";
    if (parameter === "v1" || parameter === "v2") return existsSync(path) === (parameter === "v2");
    const present = (await text(path)).trim().split(" ");
    return parameter.split(" ").every((controller) => present.includes(controller));
  },
  // A machine that does not know runs on the mains; pressure is not measured.
  ACPower: (parameter) => parseBoolean(parameter) ?? false,
  MemoryPressure: () => true,
  CPUPressure: () => true,
  IOPressure: () => true,
};
