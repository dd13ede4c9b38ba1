/** Samples of hosts with each kind of cgroups, from copies of their /proc and /sys, and of this process from the real ones. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "tap";
import { KernelFiles } from "../../../../../src/apps/monitoring/usage/host/kernel-files.ts";
import { takeSample } from "../../../../../src/apps/monitoring/usage/host/sampler.ts";
import { systemClock } from "../../../../../src/host/clock.ts";

const unit = "my-web@1.service";
const slice = "system.slice/system-my\\x2dweb.slice";
const mount = (point, type, options = "") =>
  `1 0 0:1 / /sys/fs/cgroup${point} rw - ${type} x rw,${options}\n`;
const unified = { "proc/self/mountinfo": mount("", "cgroup2"), "proc/1/cgroup": "0::/init.scope\n" };
const v2Files = (group) => ({
  [`sys/fs/cgroup/${group}/cpu.stat`]: "usage_usec 2500000\nuser_usec 1\n",
  [`sys/fs/cgroup/${group}/memory.current`]: "5000\n",
  [`sys/fs/cgroup/${group}/memory.stat`]: "active_file 7\ninactive_file 1000\n",
  "sys/dev/block/253:0/dm/name": "root\n",
  [`sys/fs/cgroup/${group}/io.stat`]:
    "253:0 rbytes=10 wbytes=20 rios=1\n8:0 rbytes=10 wbytes=20 rios=1\n8:16 rbytes=1 wbytes=2 rios=1\n",
});
const processFiles = (pid, parent, cgroup = "") => ({
  [`proc/${pid}/stat`]: `${pid} (a) b) S ${parent} 0 0 0 0 0 0 0 0 0 100 20 4 1 20`,
  [`proc/${pid}/statm`]: "99 30 10 0 0 0 0",
  [`proc/${pid}/io`]: "rchar: 9\nread_bytes: 3\nwrite_bytes: 4\ncancelled_write_bytes: 9\n",
  [`proc/${pid}/cgroup`]: cgroup,
});
const ofGroups = { cpuSeconds: 2.5, memoryBytes: 4000, readBytes: 11, writtenBytes: 22 };
const ofTwoProcesses = { cpuSeconds: 2.5, memoryBytes: 50 * 4096, readBytes: 6, writtenBytes: 8 };

function sample(root, replicas, diskPaths = []) {
  const files = new KernelFiles(root);
  return takeSample({
    files,
    diskPaths,
    replicas: () => replicas,
    routes: async () => new Map(),
    clock: systemClock,
  });
}

function tree(t, files) {
  const root = t.testdir();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

for (const [name, place, files, expected] of [
  ["systemd with cgroup v2", {}, { ...unified, ...v2Files(`${slice}/${unit}`) }, ofGroups],
  [
    "a unit's own Slice=",
    { slice: "a-b.slice" },
    { ...unified, ...v2Files(`a.slice/a-b.slice/${unit}`) },
    ofGroups,
  ],
  [
    "systemd in a container without a cgroup namespace",
    {},
    { ...unified, "proc/1/cgroup": "0::/lxc/7/init.scope\n", ...v2Files(`lxc/7/${slice}/${unit}`) },
    ofGroups,
  ],
  [
    "cgroup v1",
    {},
    {
      "proc/self/mountinfo": ["cpu,cpuacct", "memory", "blkio"]
        .map((each) => mount(`/${each}`, "cgroup", each))
        .join(""),
      "proc/1/cgroup": "3:cpu,cpuacct:/\n2:memory:/init.scope\n1:blkio:/\n",
      [`sys/fs/cgroup/cpu,cpuacct/${slice}/${unit}/cpuacct.usage`]: "2500000000\n",
      [`sys/fs/cgroup/memory/${slice}/${unit}/memory.usage_in_bytes`]: "5000\n",
      [`sys/fs/cgroup/memory/${slice}/${unit}/memory.stat`]: "inactive_file 1\ntotal_inactive_file 1000\n",
      [`sys/fs/cgroup/blkio/${slice}/${unit}/blkio.throttle.io_service_bytes_recursive`]:
        "8:0 Read 11\n8:0 Write 22\n8:0 Total 33\nTotal 33\n",
    },
    ofGroups,
  ],
  [
    "cgroup v2 without controllers",
    {},
    {
      ...{ ...unified, ...processFiles(7, 1), ...processFiles(8, 1) },
      [`sys/fs/cgroup/${slice}/${unit}/cpu.stat`]: "usage_usec 9000000\n",
      [`sys/fs/cgroup/${slice}/${unit}/cgroup.procs`]: "7\n",
      [`sys/fs/cgroup/${slice}/${unit}/payload/cgroup.procs`]: "8\n9\n",
    },
    { ...ofTwoProcesses, cpuSeconds: 9 },
  ],
  [
    "the embedded driver with cgroup v2",
    { shims: [5] },
    { ...unified, ...processFiles(7, 5, `0::/argosy-1/free/${unit}\n`), ...v2Files(`argosy-1/free/${unit}`) },
    ofGroups,
  ],
  [
    "the embedded driver without cgroups",
    { shims: [5] },
    { ...processFiles(5, 1), ...processFiles(7, 5), ...processFiles(8, 7), ...processFiles(9, 1) },
    ofTwoProcesses,
  ],
  ["a replica between two starts", {}, unified, undefined],
])
  test(name, async (t) => {
    const { replicas } = await sample(tree(t, files), [{ unit, place, link: null }]);
    t.strictSame(replicas.get(unit), expected && { ...expected, receivedBytes: null, sentBytes: null });
  });

test("a host counts each packet and sector once, and so does a pod", async (t) => {
  const link = (name, received, sent) => `${name}: ${received} 1 0 0 0 0 0 0 ${sent} 1 0 0 0 0 0 0\n`;
  const root = tree(t, {
    ...{ ...unified, ...v2Files(`${slice}/${unit}`), ...v2Files(`${slice}/my-web@2.service`) },
    "proc/stat": "cpu  100 10 50 9000 700 20 20 800 0 0\ncpu0 1\ncpu1 1\nintr 5\n",
    "proc/meminfo": "MemTotal:  1000 kB\nMemFree: 1 kB\nMemAvailable:  600 kB\n",
    "proc/diskstats": ["sda", "sda1", "dm-0"].map((name) => `  8 0 ${name} 1 0 2 0 1 0 4 0\n`).join(""),
    "proc/net/dev":
      link("    lo", 9, 9) + link("  eno1", 100, 200) + link("bond0", 100, 200) + link("veth1", 5, 7),
    ...{
      "sys/block/sda/device/uevent": "",
      "sys/block/dm-0/size": "",
      "sys/class/net/eno1/device/uevent": "",
    },
  });
  const pod = [unit, "my-web@2.service"].map((unit) => ({ unit, place: {}, link: "veth1" }));
  const { host, replicas, disks } = await sample(root, pod, [
    root,
    join(root, "proc"),
    join(root, "missing"),
  ]);
  t.strictSame(host, {
    ...{ cpuSeconds: 2, memoryBytes: 400 * 1024, readBytes: 1024, writtenBytes: 2048 },
    ...{ receivedBytes: 100, sentBytes: 200, cpuLimitMillis: 2000, memoryLimitBytes: 1000 * 1024 },
  });
  t.strictSame(
    [...replicas.values()].map((each) => [each.receivedBytes, each.sentBytes]),
    [
      [7, 5],
      [null, null],
    ],
  );
  t.strictSame(
    disks.map(({ path }) => path),
    [root],
  );
});

test("the real kernel", async (t) => {
  const script =
    "const kept = Buffer.alloc(64 << 20, 1); console.log(); process.stdin.on('end', () => kept).resume()";
  const child = spawn(process.execPath, ["-e", script]);
  t.teardown(() => child.kill());
  await once(child.stdout, "data");
  const { host, replicas } = await sample("", [{ unit, place: { shims: [process.pid] }, link: null }]);
  const { memoryBytes, cpuSeconds } = replicas.get(unit);
  t.ok(memoryBytes > 64 << 20 && memoryBytes < host.memoryBytes, `${memoryBytes} bytes`);
  t.ok(cpuSeconds > 0 && cpuSeconds < host.cpuSeconds, `${cpuSeconds} s`);
});
