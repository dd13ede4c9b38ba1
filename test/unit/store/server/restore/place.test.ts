/** Where a restored directory is made (src/store/server/restore/place.ts). */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Test, test } from "tap";
import { placeFor } from "../../../../../src/store/server/restore/place.ts";
import { inspect } from "../../../../../src/store/storage/data-dir/data-directory.ts";

function room(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), "argosy-place-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function fill(aside: string): void {
  mkdirSync(join(aside, "member"), { recursive: true });
  writeFileSync(join(aside, "member", "member.json"), "{}");
}

test("a directory gets its name when it is whole, and nothing is left otherwise", async (t) => {
  const directory = room(t);
  const data = join(directory, "new", "data");
  const place = await placeFor(data, "--data-dir");
  fill(place.aside);
  t.notOk(readdirSync(data).includes("member"));
  await place.settle();
  await place.finish();
  t.strictSame(readdirSync(data).sort(), ["member"]);
  t.strictSame(readdirSync(join(directory, "new")), ["data"]);
  await t.rejects(placeFor(data, "--data-dir"), {
    code: "restore.not-empty",
    message: /set --data-dir to/,
  });
  const other = await placeFor(join(directory, "other"), "--data-dir");
  fill(other.aside);
  await other.clear();
  t.strictSame(readdirSync(directory), ["new"]);
  const undone = await placeFor(join(directory, "undone"), "--wal-dir");
  fill(undone.aside);
  await undone.settle();
  await undone.clear();
  t.strictSame(readdirSync(directory), ["new"], "also when it had its name already");
});

test("what the host has there stays", async (t) => {
  const data = room(t);
  mkdirSync(join(data, "fixtures"));
  const place = await placeFor(data, "--data-dir");
  fill(place.aside);
  await place.settle();
  await place.finish();
  t.strictSame(readdirSync(data).sort(), ["fixtures", "member"]);
});

test("an interrupted restore keeps a server out, and can be repeated", async (t) => {
  const [data, log] = [room(t), room(t)];
  const staging = ".restore-0123456789ab";
  fill(join(data, staging));
  // The log was already in place.
  mkdirSync(join(log, staging));
  writeFileSync(join(log, "segment"), "");
  const unfinished = { code: "data-dir.restoring", message: /run snapshot restore again/ };
  await t.rejects(inspect(data), unfinished);

  const other = await placeFor(room(t), "--data-dir");
  await t.rejects(placeFor(log, "--wal-dir", other), { message: /not empty/ }, "the log of other data stays");
  await other.clear();

  const failed = await placeFor(data, "--data-dir");
  await t.rejects(placeFor(data, "--data-dir"), { message: /another snapshot restore is writing/ });
  await failed.clear();
  await t.rejects(inspect(data), unfinished, "also after a retry that failed");

  const place = await placeFor(data, "--data-dir");
  t.strictSame(readdirSync(place.aside), ["lock"]);
  const logPlace = await placeFor(log, "--wal-dir", place);
  fill(place.aside);
  for (const each of [logPlace, place]) await each.settle();
  for (const each of [logPlace, place]) await each.finish();
  t.strictSame([readdirSync(data), readdirSync(log)], [["member"], []]);
});

const cannotMount = process.getuid?.() !== 0 && "needs root: a mount point";

test("a mount point is filled from inside", { skip: cannotMount }, async (t) => {
  const data = room(t);
  try {
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=1m", "none", data], { stdio: "ignore" });
  } catch {
    t.comment("skipped: mount is not allowed here");
    return;
  }
  t.teardown(() => execFileSync("umount", [data]));
  mkdirSync(join(data, "lost+found"));
  const given = await placeFor(data, "--data-dir");
  fill(given.aside);
  await given.clear();
  t.strictSame(readdirSync(data), ["lost+found"]);
  const place = await placeFor(data, "--data-dir");
  fill(place.aside);
  await place.settle();
  await place.finish();
  t.strictSame(readdirSync(data).sort(), ["lost+found", "member"]);
});
