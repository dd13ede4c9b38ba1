import { test } from "tap";
import { costOf } from "../runner/durations.ts";
import { testFiles } from "../runner/groups.ts";
import { divide, inOrder, nextJob, parseShard } from "../runner/schedule.ts";

test("the next job on two CPUs, each job given as its number of hosts", async (t) => {
  const jobs = (counts) => counts.map((hosts) => ({ hosts }));
  for (const [name, queue, running, hasSpareCpu, expected] of [
    ["each CPU has a job", [0, 5], [5], false, 0],
    ["a further one waits for spare CPU time", [3, 0], [5, 0], false, undefined],
    ["and then starts in its turn", [3, 0], [5, 0], true, 3],
    ["many small labs fit", [2], [2, 2, 2, 2], true, 2],
    ["a small lab does not overtake a large one", [5, 1], [5, 5], true, undefined],
    ["another test does", [5, 0], [5, 5], true, 0],
    ["a lab of any size runs without others", [40], [0], false, 40],
    ["each CPU has at most two other tests", [0], [0, 0, 0, 0], true, undefined],
  ])
    t.equal(nextJob(jobs(queue), jobs(running), { cpus: 2, hasSpareCpu })?.hosts, expected, name);
});

test("labs are spread among the other jobs, and the longest of each kind come first", async (t) => {
  const labs = [200, 600].map((seconds) => ({ hosts: 3, seconds }));
  const others = [10, 40, 20, 30].map((seconds) => ({ hosts: 0, seconds }));
  t.same(
    inOrder([...others, ...labs]).map(({ seconds }) => seconds),
    [600, 40, 30, 20, 200, 10],
  );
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
