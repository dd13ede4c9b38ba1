import { globSync } from "node:fs";
import { test } from "tap";
import { root } from "../../build/platform.ts";
import { costOf } from "../runner/durations.ts";
import { tiers } from "../runner/tiers.ts";

test("every test file is in exactly one tier, or runs in an emulated guest", async (t) => {
  const filesIn = (folder: string): string[] => globSync(`${folder}/**/*.test.ts`, { cwd: root });
  t.strictSame(
    [...tiers.first, ...tiers.rest, ...tiers.long, ...filesIn("test/kernel")].sort(),
    filesIn("{build,docs,examples,src,test}").sort(),
  );
});

test("the first tier is short, and has tests of every subsystem", async (t) => {
  const cpuSeconds = tiers.first.reduce((sum, file) => sum + costOf(file).cpu, 0);
  t.ok(cpuSeconds < 480, `${Math.round(cpuSeconds)} recorded CPU seconds fit into four minutes on two CPUs`);
  const subsystems = globSync(["test/unit/*", "test/unit/{agent,cluster,store}/*", "test/unit/apps/*/*"], {
    cwd: root,
  }).filter((path) => !path.endsWith(".ts"));
  t.ok(subsystems.length > 30, "the folders were found");
  t.same(
    subsystems.filter((folder) => !tiers.first.some((file) => file.startsWith(`${folder}/`))),
    [],
  );
});
