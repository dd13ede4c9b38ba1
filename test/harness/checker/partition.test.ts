/** Which keys are judged together, and how a wide read is cut. */
import { test } from "tap";
import type { KeyCall } from "../../checker/operation.ts";
import { cutRead, Partition } from "../../checker/partition.ts";
import { found, get, pair, put, remove } from "./builder.ts";

/** The groups of these keys, each as its keys joined. */
function groups(calls: readonly unknown[], keys: readonly string[]): string[] {
  const partition = new Partition(calls as KeyCall[]);
  return [...Map.groupBy(keys, (key) => partition.groupOf(key)).values()].map((group) => group.join(""));
}

const txn = (compared: string, ...written: string[]): KeyCall => ({
  type: "txn",
  compare: [{ key: compared, target: "mod", result: "=", to: 0 }],
  success: written.map((key) => ({ type: "put", key, value: "1" })),
  failure: [],
});

test("keys that something joins are one group", (t) => {
  const puts = ["a", "b", "c", "d"].map((key) => put(key, "1"));
  const table: Array<[name: string, calls: unknown[], groups: string[]]> = [
    ["single keys", puts, ["a", "b", "c", "d"]],
    ["a txn, by its comparison too", [...puts, txn("a", "c")], ["ac", "b", "d"]],
    ["a chain of txns", [...puts, txn("a", "b"), txn("c", "b")], ["abc", "d"]],
    ["a delete of an interval", [...puts, remove("b", "d")], ["a", "bc", "d"]],
    ["a narrow read", [...puts, get("a", "c")], ["ab", "c", "d"]],
  ];
  for (const [name, calls, expected] of table) t.same(groups(calls, ["a", "b", "c", "d"]), expected, name);
  t.end();
});

test("a wide read joins nothing, and is cut", (t) => {
  const keys = Array.from({ length: 20 }, (_, at) => `k${String.fromCharCode(97 + at)}`);
  const wide = get("k", "l") as KeyCall;
  const calls = [...keys.map((key) => put(key, "1")), wide] as KeyCall[];
  t.equal(groups(calls, keys).length, keys.length);
  t.ok(new Partition(calls).isWide(wide));
  const told = found(pair("ka", "1", 2), pair("kb", "1", 3)) as never;
  const { call, reply } = cutRead(["kb", "kc"], told);
  t.same(
    (call as Extract<KeyCall, { type: "txn" }>).success.map((step) => step.key),
    ["kb", "kc"],
  );
  t.same(reply, { type: "txn", succeeded: true, replies: [found(pair("kb", "1", 3)), found()] });
  t.end();
});
