import { test } from "tap";
import { costOf } from "../runner/durations.ts";
import { testFiles } from "../runner/groups.ts";
import { divide, nextJob, parseShard } from "../runner/schedule.ts";

test("the next job on two CPUs, each job given as its number of hosts", async (t) => {
  const jobs = (counts) => counts.map((hosts) => ({ hosts }));
  for (const [name, queue, running, hasSpareCpu, expected] of [
    ["labs come first", [0, 5], [5], false, 5],
    ["many small labs fit", [2], [2, 2, 2, 2], false, 2],
    ["a small lab does not overtake a large one", [5, 1], [4, 4], false, undefined],
    ["a lab of any size runs without others", [40], [0], false, 40],
    ["one other test always runs beside the labs", [3, 0], [5, 5], false, 0],
    ["a second one waits for spare CPU time", [3, 0], [5, 5, 0], false, undefined],
    ["it gets that time before a lab does", [3, 0], [5, 5, 0], true, 0],
    ["at the end, labs get it", [3], [5, 5], true, 3],
    ["but only up to a limit", [3], [5, 5, 4], true, undefined],
    ["without labs, each CPU has a test", [0], [0], false, 0],
    ["and at most two", [0], [0, 0, 0, 0], true, undefined],
  ])
    t.equal(nextJob(jobs(queue), jobs(running), { cpus: 2, hasSpareCpu })?.hosts, expected, name);
});

test("shards have each file once, and about equal CPU time", async (t) => {
  const cpuOf = (file) => costOf(file).cpu;
  const shards = divide(testFiles, 4, cpuOf);
  t.strictSame(shards.flat().sort(), testFiles);
  t.strictSame(divide(testFiles.toReversed(), 4, cpuOf), shards);
  const sums = shards.map((files) => files.reduce((sum, file) => sum + cpuOf(file), 0));
  t.ok(Math.max(...sums) < 1.05 * Math.min(...sums), `${sums}`);
});

test("--shard", async (t) => {
  t.strictSame(parseShard("2/4"), { index: 2, count: 4 });
  for (const text of ["", "2", "0/4", "5/4", "1/0", "1/100", "1/2/3"]) t.equal(parseShard(text), null, text);
});
