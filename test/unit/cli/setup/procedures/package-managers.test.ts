/** The real apt, in a directory of its own, while another process holds each of its locks. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "tap";
import { isLocked, packageManagers } from "../../../../../src/cli/setup/procedures/core/package-managers.ts";

const skip =
  !["apt-get", "python3"].every((name) => existsSync(`/usr/bin/${name}`)) && "needs apt and python3";
const withLock = `import fcntl, subprocess, sys
lock = open(sys.argv[1], "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
sys.exit(subprocess.call(sys.argv[2], shell=True))`;

test("every lock of apt is recognized, in any language", { skip }, async (t) => {
  const apt = packageManagers["apt-get"]!;
  const root = t.testdirName;
  const packages = ["podman", "nftables", "catatonit"].map(
    (name) =>
      `Package: ${name}\nVersion: 1\nArchitecture: all\nFilename: missing.deb\nSize: 1\nSHA256: ${"0".repeat(64)}\n\n`,
  );
  t.testdir({
    config: `Dir "${root}"; Dir { State "${root}"; Cache "${root}"; Etc "${root}"; Log "${root}"; };
      Dir::State::status "${root}/dpkg/status"; Dir::Bin::dpkg "/bin/true";\n`,
    "sources.list": `deb [trusted=yes] copy:${root} ./\n`,
    Packages: packages.join(""),
    lists: { partial: {} },
    archives: { partial: {} },
    dpkg: { status: "" },
  });
  const env = { ...process.env, APT_CONFIG: `${root}/config`, LC_ALL: "C.UTF-8", LANGUAGE: "de" };
  for (const [lock, script, expected] of [
    ["lists/lock", apt.refresh!, [100, true]],
    ["unrelated", apt.refresh!, [0, false]],
    ["dpkg/lock-frontend", apt.install, [100, true]],
    ["dpkg/lock", apt.install, [100, true]],
    ["archives/lock", apt.install, [100, true]],
    ["unrelated", apt.install, [100, false]],
  ] as const) {
    const { status, stderr } = spawnSync("/usr/bin/python3", ["-c", withLock, `${root}/${lock}`, script], {
      env,
    });
    t.same([status, isLocked(apt, status!, String(stderr))], expected, lock, { stderr: String(stderr) });
  }
});
