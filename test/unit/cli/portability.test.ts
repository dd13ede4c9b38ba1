/** Deploys from a machine that differs from the hosts. */
import { test } from "tap";
import { parseMount } from "../../../src/apps/spec/formats/mounts.ts";
import { withSlashes } from "../../../src/apps/spec/formats/text-files.ts";
import { platformFor } from "../../../src/cli/image/platform.ts";

test("an arm64 machine builds for the cluster", async (t) => {
  const choose = (cluster: string[], constraints: string[] = [], platform?: string) =>
    platformFor({ image: "web", platform, constraints }, cluster, "arm64");
  const mixed = ["amd64", "arm64"];
  t.equal(choose(["amd64"], ["role=server"]), "linux/amd64");
  t.equal(choose(mixed), "linux/arm64");
  t.equal(choose(mixed, ["arch=amd64"]), "linux/amd64");
  t.equal(choose(mixed, ["arch!=arm64"]), "linux/amd64");
  t.equal(choose(mixed, [], "linux/amd64/v3"), "linux/amd64/v3");
  t.equal(choose([]), undefined, "no host reports an architecture");
  t.equal(choose([], ["arch=amd64"]), "linux/amd64");
  t.throws(
    () => choose(["amd64"], [], "linux/arm64"),
    /no host matches linux\/arm64 \(the cluster has amd64\)/,
  );
  t.throws(() => choose(["amd64"], ["arch=arm64"]), /no host matches arch=arm64/);
});

test("Windows paths", async (t) => {
  for (const source of ["C:\\data", "c:/data", "\\\\nas\\data", ".\\data", "c"])
    t.same(parseMount(`${source}:/data:ro`), { source, target: "/data", flags: ["ro"] });
  t.equal(withSlashes("..\\conf\\app.ini"), "../conf/app.ini");
  t.equal(withSlashes("./a\\x2db"), "./a\\x2db", "a backslash is valid in a Linux name");
});
