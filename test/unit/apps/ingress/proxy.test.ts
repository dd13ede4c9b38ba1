/** Runs each file of scenarios in its own network, mount and PID namespaces, so that no port or process outlives it. */
import { spawnSync } from "node:child_process";
import tap from "tap";
import { Commands } from "../../../../src/host/command/commands.ts";

const namespaces = ["--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
const reason =
  (!new Commands().find("haproxy") && "haproxy is not installed") ||
  (spawnSync("unshare", [...namespaces, "true"]).status !== 0 && "cannot create namespaces; run as root");
// The shell stays as process 1, and reaps orphans.
const script = `mount -t tmpfs -o mode=755 none /run && mount -t tmpfs -o ro none /sys/fs/cgroup && ip link set lo up && "$@"; exit $?`;

tap.setTimeout(1_200_000);
if (reason) tap.test("the proxy with HAProxy", { skip: reason }, () => {});
else
  for (const file of ["proxy-scenarios.ts", "guard-scenarios.ts", "option-scenarios.ts", "hold-scenarios.ts"])
    tap.spawn(
      "unshare",
      [...namespaces, "sh", "-c", script, "sh", process.execPath, `${import.meta.dirname}/${file}`],
      { timeout: 1_200_000 },
      file,
    );
