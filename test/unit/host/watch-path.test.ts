import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { test } from "tap";
import { watchPath } from "../../../src/host/watch-path.ts";
import { until } from "../../support/until.ts";

test("a file is followed while its directories come and go", async (t) => {
  const top = `${t.testdir()}/run`;
  const file = `${top}/flannel/subnet.env`;
  let seen = "nothing yet";
  t.teardown(
    watchPath(file, () => {
      try {
        seen = readFileSync(file, "utf8");
      } catch {
        seen = "absent";
      }
    }),
  );
  for (const text of ["first", "replaced", "absent", "again"]) {
    if (text === "absent") rmSync(top, { recursive: true });
    else {
      mkdirSync(`${top}/flannel`, { recursive: true });
      writeFileSync(`${file}.tmp`, text);
      renameSync(`${file}.tmp`, file);
    }
    t.ok(await until(() => seen === text), text);
  }
});
