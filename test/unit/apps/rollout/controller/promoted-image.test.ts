import { test } from "tap";
import { chooseImage } from "../../../../../src/apps/deploy/services/core/image-choice.ts";
import { readSpec } from "../../../../../src/apps/spec/model/spec.ts";

test("a new service gets its project's promoted build, although that has no tag", async (t) => {
  const spec = readSpec({ name: "worker", container: { image: "localhost/app" } }, "worker");
  const pin = { digest: `sha256:${"a".repeat(64)}`, source: "pushed" };
  const request = { isChanged: true, released: () => pin };
  const failed = { type: "failed", problem: "it was never pushed" };
  for (const lookup of [failed, { type: "hosts", problem: null }])
    t.same(chooseImage(spec, undefined, { ...request, lookup }).pin, pin);
  t.throws(
    () => chooseImage(spec, undefined, { ...request, lookup: failed, pull: "always" }),
    /never pushed/,
  );
});
