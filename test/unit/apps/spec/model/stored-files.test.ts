import { test } from "tap";
import { identityOf } from "../../../../../src/apps/spec/model/diff.ts";
import { readSpec } from "../../../../../src/apps/spec/model/spec.ts";
import { withKindsOf } from "../../../../../src/apps/spec/model/stored-files.ts";

const file = (kind, content = 1) => ({ target: "/a", content, kind });
const specWith = (files) => readSpec({ name: "db", container: { image: "db" }, files }, "db");
const identity = (spec) => identityOf({ spec, secretVersions: {} });

test("neither a seed nor the first kind of a file makes a new version", async (t) => {
  for (const [before, after, isSame] of [
    [undefined, [file("seed")], true],
    [[file("seed")], [file("seed", 2)], true],
    [[file(undefined)], [file("writable")], true],
    [[file(undefined)], [file("read-only")], true],
    [[file(undefined)], [file("writable", 2)], false],
    [[file("read-only")], [file("writable")], false],
  ]) {
    const next = specWith(after);
    const stored = withKindsOf(specWith(before), next);
    t.equal(identity(stored) === identity(next), isSame, JSON.stringify([before, after]));
  }
});
