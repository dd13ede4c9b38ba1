/** The program that judges a history's file again. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { type History, linesOf } from "../../checker/history.ts";
import { found, get, HistoryBuilder, pair, put, written } from "./builder.ts";

const program = join(import.meta.dirname, "../../checker/run.ts");

test("exit codes and words", (t) => {
  const directory = t.testdir({});
  const judge = (file: string): { status: number | null; stdout: string } =>
    spawnSync(process.execPath, [program, file], { encoding: "utf8" });
  const saved = (name: string, history: History): string => {
    const file = join(directory, name);
    writeFileSync(file, [...linesOf(history)].join("\n"));
    return file;
  };
  const good = new HistoryBuilder()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .ok("c2", [3, 4], get("a"), 2, found(pair("a", "1", 2)))
    .done();
  const held = judge(saved("good.jsonl", good));
  t.equal(held.status, 0, held.stdout);
  t.match(held.stdout, "the history is what the store promises");
  const bad = new HistoryBuilder()
    .ok("c1", [1, 2], put("a", "1"), 2, written)
    .ok("c2", [3, 4], get("a"), 2, found())
    .done();
  const broken = judge(saved("bad.jsonl", bad));
  t.equal(broken.status, 1);
  t.match(broken.stdout, "lost: the acknowledged put of a at revision 2 was lost");
  t.equal(judge(join(directory, "none.jsonl")).status, 2);
  t.end();
});
