import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { incarnationOf } from "../../../../src/units/shell/incarnation.ts";

test("an incarnation lasts for one boot and one data directory", async (t) => {
  const parent = mkdtempSync(join(tmpdir(), "argosy-incarnation-"));
  t.teardown(() => rmSync(parent, { recursive: true }));
  const [one, other] = [join(parent, "one"), join(parent, "other")];
  const { incarnation: first, ...nothing } = incarnationOf(one, "boot1");
  t.match(first, /^[0-9a-f]{32}$/);
  t.strictSame(nothing, {});
  t.strictSame(incarnationOf(one, "boot1"), { incarnation: first }, "an agent that restarts");
  t.not(incarnationOf(other, "boot1").incarnation, first);
  const second = incarnationOf(one, "boot2");
  t.not(second.incarnation, first, "a host that boots");
  t.equal(second.formerly, first);
  t.strictSame(incarnationOf(one, "boot2"), second, "and then restarts its agent");
  t.strictSame(incarnationOf(other), incarnationOf(other), "with the kernel's own boot id");
});
