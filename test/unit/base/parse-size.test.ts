import { test } from "tap";
import { parseSize } from "../../../src/base/size-text.ts";

test("sizes", async (t) => {
  for (const text of [
    "512M",
    "512m",
    "512MB",
    "512Mi",
    "512 MiB",
    "0.5G",
    "524288k",
    "536870912",
    "536870912b",
  ])
    t.equal(parseSize(text), 2 ** 29, text);
  t.equal(parseSize("2MB", 1000), 2_000_000);
  t.equal(parseSize("2MiB", 1000), 2 ** 21, "a binary unit stays binary");
  for (const text of ["", "M", "-1M", "1i", "1,5G", "1P", "1M 1K"]) t.equal(parseSize(text), null, text);
});
