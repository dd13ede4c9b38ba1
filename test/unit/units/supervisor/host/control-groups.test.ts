import { test } from "tap";
import { directoryOf } from "../../../../../src/host/processes/control-group-tree.ts";
import { limitsOf } from "../../../../../src/units/supervisor/host/unit-group.ts";
import { serviceSettings } from "../core/service/settings.ts";

const v2 = "42 32 0:39 / /sys/fs/cgroup rw,nosuid shared:1 - cgroup2 cgroup2 rw,nsdelegate";
const pids = "33 32 0:27 / /sys/fs/cgroup/pids rw shared:2 - cgroup cgroup rw,pids";

test("where this process may make groups", async (t) => {
  const cases: Array<
    [what: string, mounts: string, own: string, controller: string, expected: string | null]
  > = [
    ["v2", v2, "0::/init.scope", "", "/sys/fs/cgroup/init.scope"],
    ["v2, at its root", v2, "0::/", "", "/sys/fs/cgroup"],
    [
      "a container without a namespace for it",
      v2.replace("0:39 /", "0:39 /docker/1"),
      "0::/docker/1",
      "",
      "/sys/fs/cgroup",
    ],
    ["a part that we are not in", v2.replace("0:39 /", "0:39 /docker/1"), "0::/other", "", "/sys/fs/cgroup"],
    ["v1", `${v2}\n${pids}`, "8:pids:/a\n0::/", "pids", "/sys/fs/cgroup/pids/a"],
    ["not mounted", pids, "8:pids:/a\n0::/", "", null],
    ["nothing", "", "", "pids", null],
  ];
  for (const [what, mounts, own, controller, expected] of cases)
    t.equal(directoryOf(mounts, own, controller ? "cgroup" : "cgroup2", controller), expected, what);
});

test("limits as the kernel takes them", async (t) => {
  const { resources } = serviceSettings({});
  const capacity = { memoryBytes: 1000, tasks: 200 };
  const all = new Set(["pids", "memory", "cpu", "io"]);
  t.strictSame(limitsOf(resources, capacity, all), [["pids.max", "30"]], "systemd's default alone");
  const given = {
    ...resources,
    tasksMax: "infinity",
    memoryMax: { share: 0.5 },
    memoryHigh: 400,
    cpuQuota: 1.5,
    cpuWeight: 200,
    ioWeight: 50,
  } as const;
  t.strictSame(limitsOf(given, capacity, all), [
    ["pids.max", "max"],
    ["memory.high", "400"],
    ["memory.max", "500"],
    ["cpu.max", "150000 100000"],
    ["cpu.weight", "200"],
    ["io.weight", "default 50"],
  ]);
  t.strictSame(
    limitsOf(given, capacity, new Set(["cpu"])).length,
    2,
    "what the host cannot limit is left out",
  );
});
