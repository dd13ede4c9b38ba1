import { execFileSync } from "node:child_process";
import { test } from "tap";

test("metrics and debug variables need no file descriptor", async (t) => {
  const from = (path) => `from "${import.meta.resolve(`../../../../src/${path}.ts`)}"`;
  const program = `import { openSync, writeSync } from "node:fs";
    import { debugVars } ${from("store/api/ops/debug-vars")};
    import { MetricRegistry } ${from("host/metrics/metric-registry")};
    import { processMetrics } ${from("store/api/ops/process-metrics")};
    import { systemClock } ${from("host/clock")};
    const registry = new MetricRegistry();
    const stop = processMetrics(registry, systemClock);
    try { for (;;) openSync("/dev/null"); } catch {}
    writeSync(1, (await registry.renderInSlices(systemClock)) + debugVars(null, 64));
    stop();`;
  const words = ["-c", 'ulimit -n 64 && exec "$0" --input-type module -e "$1"', process.execPath, program];
  const text = execFileSync("sh", words, { encoding: "utf8" });
  t.match(text, /^process_max_fds 64$/m);
  t.match(text, /^process_resident_memory_bytes [1-9]/m);
  t.match(text, /"HeapAlloc":[1-9]/);
});
