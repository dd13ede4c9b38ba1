/**
 * Whole agents under every fault we can make, in virtual time (test/simulation/cluster): the short form of
 * `npm run sim -- --hours 1000`. A failure prints the one line that replays it.
 */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { test } from "tap";
import { repetitions } from "../support/repetitions.ts";

/** The first three hours contain every kind of fault that the first ten do. */
const hours = process.env.ARGOSY_SIM_HOURS ?? `${repetitions(10)}`;

function node(script: string, ...args: string[]): Promise<{ code: number | null; text: string }> {
  const path = fileURLToPath(new URL(script, import.meta.url));
  const child = spawn(process.execPath, [path, ...args], { stdio: ["ignore", "pipe", "ignore"] });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (piece: string) => {
    text += piece;
  });
  return new Promise((resolve) => child.once("close", (code) => resolve({ code, text })));
}

test("the same seed gives the same run", async (t) => {
  const runs = await Promise.all(
    [1, 2].map(() => node("./cluster/run.ts", "--seed", "8", "--count", "2", "--digest", "--quiet")),
  );
  t.equal(runs[0]!.code, 0, runs[0]!.text);
  t.match(runs[0]!.text, /^8 [0-9a-f]+\n9 [0-9a-f]+\n$/);
  t.equal(runs[0]!.text, runs[1]!.text);
});

test(`${hours} cluster-hours of faults`, async (t) => {
  const { code, text } = await node("./sim.ts", "--seed", process.env.ARGOSY_SEED ?? "1", "--hours", hours);
  t.equal(code, 0, text);
  t.comment(text);
});

test("faults during back-to-back writes", async (t) => {
  const seed = process.env.ARGOSY_SEED ?? "1";
  const { code, text } = await node("./cluster/run.ts", "--bursts", "--seed", seed, "--count", "2");
  t.equal(code, 0, text);
  t.match(text, /burstWrites [1-9]/, "the checks had something to check");
});

test("a write is applied once although clients repeat requests as etcd's Go client does", async (t) => {
  const seed = process.env.ARGOSY_SEED ?? "1";
  const { code, text } = await node("./cluster/run.ts", "--go-client", "--seed", seed, "--count", "2");
  t.equal(code, 0, text);
  t.match(text, /repeatedReads [1-9].*timedOutApplied [1-9]/, "the checks had something to check");
});

test("a server with a hung or full disk steps aside only if the others can go on", async (t) => {
  const { code, text } = await node("./cluster/run.ts", "--disks", "--seed", process.env.ARGOSY_SEED ?? "1");
  t.equal(code, 0, text);
  t.match(text, /scenarios 8/, "every scenario ran");
});

test("the cluster commits without each server that is called safe", async (t) => {
  const seeds = ["--seed", process.env.ARGOSY_SEED ?? "1", "--count", "8"];
  const { code, text } = await node("./cluster/run.ts", "--losses", ...seeds);
  t.equal(code, 0, text);
  for (const count of ["safeDespiteFaults", "refusedForLinks", "safeRemovals"])
    t.match(text, new RegExp(`${count} [1-9]`), "the checks had something to check");
  const witness = await node("./cluster/run.ts", "--losses", "--seed", "48");
  t.equal(witness.code, 0, `a witness passes over a server that reaches no majority: ${witness.text}`);
});

test("certificates under faults", async (t) => {
  const seed = process.env.ARGOSY_SEED ?? "1";
  const { code, text } = await node("./cluster/run.ts", "--certificates", "--seed", seed, "--minutes", "2");
  t.equal(code, 0, text);
  t.match(text, /certificateOrders [1-9].*certificatesStored [1-9]/, "the checks had something to check");
  t.comment(text);
});

test("one-off replicas under faults", async (t) => {
  const seed = process.env.ARGOSY_SEED ?? "1";
  const { code, text } = await node("./cluster/run.ts", "--one-offs", "--seed", seed, "--minutes", "3");
  t.equal(code, 0, text);
  t.match(text, /oneOffs [1-9]/, "the checks had something to check");
});

test("a lost host gets spares within seconds, and nothing else causes any", async (t) => {
  const seed = process.env.ARGOSY_SEED ?? "1";
  const { code, text } = await node("./cluster/run.ts", "--failover", "--seed", seed, "--minutes", "0");
  t.equal(code, 0, text);
  t.match(text, /scenarios 13, spares [1-9]/, "every scenario ran");
  t.comment(text);
});

test("hosts that half fail, among other faults", async (t) => {
  const seed = process.env.ARGOSY_SEED ?? "1";
  const { code, text } = await node("./cluster/run.ts", "--partial", "--seed", seed, "--minutes", "3");
  t.equal(code, 0, text);
  t.match(text, /evictions [1-9]/, "the checks had something to check");
});

test("services under faults", async (t) => {
  const { code, text } = await node(
    "./cluster/run.ts",
    "--services",
    "--seed",
    process.env.ARGOSY_SEED ?? "1",
    "--count",
    "3",
  );
  t.equal(code, 0, text);
  t.match(
    text,
    /checkedRemovals [1-9].*checkedStops [1-9].*rollbacks [1-9].*jobRuns [1-9].*volumeMoves [1-9].*pins [1-9].*autoUpdates [1-9]/,
    "the checks had something to check",
  );
  t.comment(text);
});
