import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Test } from "tap";

/** A host with one interface and its own /run, and without control groups. Returns the words that enter it. */
export async function isolatedHost(t: Test): Promise<string[]> {
  const setUp = `set -e; mount -t tmpfs none /run; mount -t tmpfs -o ro none /sys/fs/cgroup; ip link set lo up
    ip link add eth0 type veth peer name far0; ip addr add 192.0.2.1/24 dev eth0; ip link set eth0 up; ip link set far0 up
    ip route add default dev eth0; echo ready; exec cat`;
  const holder = spawn("unshare", ["-n", "-m", "sh", "-c", setUp], { stdio: ["pipe", "pipe", "inherit"] });
  t.teardown(() => holder.kill());
  await Promise.race([once(holder.stdout, "data"), once(holder, "exit")]);
  return ["nsenter", "-t", String(holder.pid), "-n", "-m"];
}
