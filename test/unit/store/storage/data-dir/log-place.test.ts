/** The log of a member on another disk. */
import { mkdir, readdir, readlink, realpath, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "tap";
import { placeLog } from "../../../../../src/store/storage/data-dir/log-place.ts";

test("a new member's log is linked to, an old one stays", async (t) => {
  const root = t.testdir({ data: {} });
  const [data, wal] = [join(root, "data"), join(root, "disk", "wal")];
  const place = await placeLog(data, wal);
  t.same(await readdir(data), [], "nothing before the directory is open");
  await mkdir(join(data, "member"));
  await place.link();
  t.equal(await readlink(join(data, "member/wal")), wal);

  await writeFile(join(wal, "segment"), "");
  const again = await placeLog(data, wal);
  await again.link();
  t.equal(again.isElsewhere, false);
  t.equal((await placeLog(data, join(root, "other"))).isElsewhere, true);
  t.same((await readdir(root)).sort(), ["data", "disk"], "another flag makes nothing");
});

test("in the data directory, where it is anyway, there is nothing to do", async (t) => {
  const data = join(t.testdir({ data: {} }), "data");
  const place = await placeLog(data, join(data, "member/wal"));
  await place.link();
  t.equal(place.isElsewhere, false);
  t.same(await readdir(data), []);
});

test("a log beside `member` moves with the data directory", async (t) => {
  const root = t.testdir({ data: { member: {} } });
  const [data, moved] = [join(root, "data"), join(root, "moved")];
  await (await placeLog(data, join(data, "wal"))).link();
  await rename(data, moved);
  t.equal(await realpath(join(moved, "member/wal")), await realpath(join(moved, "wal")));
});

test("a member that is given a copy of its log does not write to the original", async (t) => {
  const root = t.testdir({ data: { member: {} }, copy: { "0000000000000000-0000000000000001.wal": "" } });
  const data = join(root, "data");
  await (await placeLog(data, join(root, "original"))).link();
  await t.rejects(placeLog(data, join(root, "copy")), { code: "data-dir.foreign", message: /ln -sfn/ });
});

test("a directory that holds something, or cannot be, is refused", async (t) => {
  const root = t.testdir({ data: {}, taken: { file: "" } });
  const data = join(root, "data");
  await t.rejects(placeLog(data, join(root, "taken")), { code: "data-dir.foreign", message: /is not empty/ });
  await t.rejects(placeLog(data, join(root, "taken", "file")), {
    code: "data-dir.unusable",
    message: /ENOTDIR/,
  });
  await mkdir(join(data, "member/wal"), { recursive: true });
  t.equal((await placeLog(data, join(root, "taken"))).isElsewhere, true);
});
