/** Conditions of units against this very machine. */
import { chmod, mkdir, symlink } from "node:fs/promises";
import { test } from "tap";
import { loadUnit } from "../../../../../src/units/supervisor/core/directives/load-unit.ts";
import { holdOnHost } from "../../../../../src/units/supervisor/host/condition-tests.ts";
import { specifierHost } from "../../../../support/specifier-host.ts";

test("each kind, met and not", async (t) => {
  const directory = t.testdir({ file: "x", empty: "", full: { a: "" } });
  await mkdir(`${directory}/void`);
  await symlink("file", `${directory}/link`);
  await chmod(`${directory}/file`, 0o755);
  const cases: [lines: string, holds: boolean][] = [
    ["ConditionPathExists=@/file", true],
    ["ConditionPathExists=@/none", false],
    ["ConditionPathExists=!@/none", true],
    ["ConditionPathExistsGlob=@/f*", true],
    ["ConditionPathExistsGlob=@/x*", false],
    ["ConditionPathIsDirectory=@", true],
    ["ConditionPathIsDirectory=@/file", false],
    ["ConditionPathIsSymbolicLink=@/link", true],
    ["ConditionPathIsMountPoint=/proc", true],
    ["ConditionPathIsMountPoint=@", false],
    ["ConditionPathIsReadWrite=@", true],
    ["ConditionDirectoryNotEmpty=@/full", true],
    ["ConditionDirectoryNotEmpty=@/void", false],
    ["ConditionFileNotEmpty=@/file", true],
    ["ConditionFileNotEmpty=@/empty", false],
    ["ConditionFileIsExecutable=@/file", true],
    ["ConditionFileIsExecutable=@/empty", false],
    ["ConditionHost=H1.*", true],
    ["ConditionHost=h2*", false],
    ["ConditionHost=%m", true],
    ["ConditionArchitecture=x86-64", true],
    ["ConditionKernelVersion=>=5.10 <7 6.*", true],
    ["ConditionKernelVersion=> 6.12", false],
    ["ConditionMemory=>1M", true],
    ["ConditionCPUs=100000", false],
    ["ConditionOSRelease=ID=debian VERSION_ID>=11", true],
    ["ConditionOSRelease=ID!=debian", false],
    ["ConditionUser=root", true],
    ["ConditionEnvironment=PATH", true],
    ["ConditionEnvironment=PATH=x", false],
    ["ConditionSecurity=selinux", false],
    ["ConditionVirtualization=nothing-of-the-kind", false],
    // One of those with a bar suffices, and all others must hold.
    ["ConditionPathExists=|@/none\nConditionPathExists=|@/file\nConditionPathExists=@/full", true],
    ["ConditionPathExists=|@/none\nConditionPathExists=|@/no\nConditionPathExists=@/full", false],
    ["ConditionPathExists=|@/file\nConditionPathExists=@/none", false],
  ];
  for (const [lines, holds] of cases) {
    const unit = loadUnit("a.target", `[Unit]\n${lines.replaceAll("@", directory)}`, specifierHost);
    if (unit.load !== "loaded") throw new Error(unit.problem);
    t.equal(await holdOnHost(unit.unit.conditions, specifierHost), holds, lines);
  }
});
