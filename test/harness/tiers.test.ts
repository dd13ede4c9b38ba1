import { globSync } from "node:fs";
import { test } from "tap";
import { root } from "../../build/platform.ts";
import { tiers } from "../runner/tiers.ts";

test("every test file is in exactly one tier, or runs in an emulated guest", async (t) => {
  const filesIn = (folder: string): string[] => globSync(`${folder}/**/*.test.ts`, { cwd: root });
  t.strictSame(
    [...tiers.first, ...tiers.rest, ...tiers.etcd, ...filesIn("test/kernel")].sort(),
    filesIn("{build,docs,examples,src,test}").sort(),
  );
});
