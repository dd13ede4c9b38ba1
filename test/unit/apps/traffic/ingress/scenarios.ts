/** Runs each file of scenarios in its own network, mount and PID namespaces, so that no port or process outlives it. */
import { spawnSync } from "node:child_process";
import tap from "tap";

const namespaces = ["--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
const allFiles = [
  "proxy-scenarios.ts",
  "guard-scenarios.ts",
  "option-scenarios.ts",
  "hold-scenarios.ts",
  "gate-scenarios.ts",
];

/** `directory` has a `haproxy` to use instead of the machine's. */
export function runScenarios(missing: string | false, directory = "", files = allFiles): void {
  const reason =
    missing ||
    (spawnSync("unshare", [...namespaces, "true"]).status !== 0 && "cannot create namespaces; run as root");
  const steps = [
    "mount -t tmpfs -o mode=755 none /run",
    "mount -t tmpfs -o ro none /sys/fs/cgroup",
    "ip link set lo up",
    // The proxy's user cannot enter a home directory.
    ...(directory ? ["mkdir /run/bin", 'mount --bind "$0" /run/bin', "export PATH=/run/bin:$PATH"] : []),
  ];
  // The shell stays as process 1, and reaps orphans.
  const script = `${steps.join(" && ")} && "$@"; exit $?`;
  tap.setTimeout(1_200_000);
  if (reason) tap.test("the proxy with HAProxy", { skip: reason }, () => {});
  for (const file of reason ? [] : files)
    tap.spawn(
      "unshare",
      [
        ...namespaces,
        "sh",
        "-c",
        script,
        directory || "sh",
        process.execPath,
        `${import.meta.dirname}/${file}`,
      ],
      { timeout: 1_200_000 },
      file,
    );
}
