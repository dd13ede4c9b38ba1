import { test } from "tap";
import { SerialQueue } from "../../../src/base/serial-queue.ts";

test("tasks of one key run in order, also after a failure", async (t) => {
  const queue = new SerialQueue();
  const first = Promise.withResolvers();
  const ran = [];
  const failing = queue.run(() => first.promise);
  queue.run(() => ran.push("second"));
  await queue.run(() => ran.push("other key"), "other");
  t.same([ran, queue.size], [["other key"], 2]);
  first.reject(new Error("first"));
  await t.rejects(failing, /first/);
  queue.run(() => ran.push("third"));
  await queue.settled();
  t.same([ran, queue.size], [["other key", "second", "third"], 0]);
});
