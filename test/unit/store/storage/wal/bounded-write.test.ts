import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { BoundedWriter } from "../../../../../src/store/storage/wal/bounded-write.ts";

test("writes at a position, and reports errors", async (t) => {
  const path = join(t.testdir({ file: "......" }), "file");
  await using file = await fs.promises.open(path, "r+");
  await using readOnly = await fs.promises.open(path, "r");
  const writer = new BoundedWriter();
  const bytes = Buffer.from("abcd");
  t.equal(await writer.write(file.fd, bytes.subarray(1), 2), 3);
  await t.rejects(async () => writer.write(readOnly.fd, bytes, 0), { code: "EBADF" });
  t.equal(await writer.write(file.fd, bytes.subarray(0, 1), 0), 1);
  t.equal(fs.readFileSync(path, "utf8"), "a.bcd.");
});

test("a write that hangs leaves the event loop running, and completes later", async (t) => {
  const path = join(t.testdir(), "fifo");
  execFileSync("mkfifo", [path]);
  await using pipe = await fs.promises.open(path, "r+");
  const bytes = Buffer.alloc(2 * 2 ** 20);
  const written = new BoundedWriter().write(pipe.fd, bytes, 0);
  t.type(written, Promise);
  for (let read = 0; read < bytes.length; ) read += (await pipe.read()).bytesRead;
  t.equal(await written, bytes.length);
});
