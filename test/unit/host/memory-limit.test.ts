import { execFileSync } from "node:child_process";
import { test } from "tap";
import { size } from "../../../src/agent/config/values.ts";
import { cgroupLimit, memoryShares } from "../../../src/host/memory-limit.ts";

const mib = 2 ** 20;
const v2 = "42 32 0:39 / /cg rw shared:1 - cgroup2 cgroup2 rw";
const v1 = (root: string): string => `33 32 0:27 ${root} /cg/memory rw - cgroup cgroup rw,memory`;

test("the limit of a cgroup", async (t) => {
  const cases: [
    name: string,
    groups: string,
    mounts: string,
    files: Record<string, string>,
    limit: number,
  ][] = [
    ["an ancestor's", "0::/a/b", v2, { "/cg/a/b/memory.max": "max\n", "/cg/a/memory.max": "500\n" }, 500],
    ["the lowest", "0::/a/b", v2, { "/cg/a/b/memory.max": "300\n", "/cg/a/memory.max": "500\n" }, 300],
    ["in a cgroup namespace", "0::/", v2, { "/cg/memory.max": "500\n" }, 500],
    [
      "v1 beside v2",
      "4:memory:/a\n0::/",
      `${v2}\n${v1("/")}`,
      { "/cg/memory/a/memory.limit_in_bytes": "7" },
      7,
    ],
    [
      "v1 in a container",
      "4:memory:/docker/x",
      v1("/docker/x"),
      { "/cg/memory/memory.limit_in_bytes": "7" },
      7,
    ],
    ["none", "0::/a", v2, {}, Number.POSITIVE_INFINITY],
    ["without /proc", "", "", {}, Number.POSITIVE_INFINITY],
  ];
  for (const [name, groups, mounts, files, limit] of cases) {
    const all: Record<string, string> = {
      "/proc/self/cgroup": groups,
      "/proc/self/mountinfo": mounts,
      ...files,
    };
    t.equal(
      cgroupLimit((path) => all[path] ?? ""),
      limit,
      name,
    );
  }
});

test("the shares of a limit", async (t) => {
  const options = { requestBytesMax: 2 * mib, heapBytesMax: 4096 * mib };
  const small = memoryShares({ bytes: 512 * mib, source: "cgroup" }, options);
  t.same([small.clientBytes, small.indexBytes, small.responseBytes(0)], [64 * mib, 96 * mib, 160 * mib]);
  t.equal(memoryShares({ bytes: 24_576 * mib, source: "machine" }, options).clientBytes, 256 * mib);
  t.equal(memoryShares({ bytes: 24_576 * mib, source: "flag" }, options).clientBytes, 1024 * mib);
  t.equal(small.listCacheBytes, 8 * mib);
  t.equal(memoryShares({ bytes: 24_576 * mib, source: "machine" }, options).listCacheBytes, 64 * mib);
});

test("sizes as people type them", async (t) => {
  const parse = (text: string) => size(256).parse("memory-limit", text);
  for (const text of ["512M", "512m", "512MB", "512Mi", "512MiB", "512 MiB", "0.5G", "524288k", "536870912"])
    t.equal(parse(text), 512 * mib, text);
  for (const text of ["", "lots", "-1G", "1,5G", "512X", "1e9", "50%"])
    t.throws(() => parse(text), /is not a size such as 512M/, text);
  t.throws(() => parse("512"), /"512" bytes is too small; use at least 256M/);
});

test("the resident size is estimated when no file descriptor is left", async (t) => {
  const program = `import { openSync, writeSync } from "node:fs";
    import { residentBytes } from "${import.meta.resolve("../../../src/host/memory-limit.ts")}";
    try { for (;;) openSync("/dev/null"); } catch {}
    writeSync(1, String(residentBytes()));`;
  const words = ["-c", 'ulimit -n 64 && exec "$0" --input-type module -e "$1"', process.execPath, program];
  t.ok(Number(execFileSync("sh", words, { encoding: "utf8" })) > 2 ** 20);
});
