import { test } from "tap";
import { PrimaryCheck } from "../../../../../src/apps/replicas/driver/core/primary-check.ts";

test("a failure counts at once, and a timeout only the third time in a row", async (t) => {
  const check = new PrimaryCheck({ type: "tcp", port: 1 });
  check.observe(true, 0);
  const results = "passed timeout timeout passed failed passed timeout timeout timeout"
    .split(" ")
    .map((outcome) => {
      check.checked(outcome === "passed" ? null : { problem: outcome, isTimeout: outcome === "timeout" }, 0);
      return Number(check.result);
    });
  t.equal(results.join(""), "111101110");
  t.equal(check.failure, "timeout");
});

test("an adopted process is unknown, and a stopped one is no primary", async (t) => {
  const check = new PrimaryCheck({ type: "tcp", port: 1 });
  check.adopt();
  check.observe(true, 0);
  const signal = check.next(0);
  t.strictSame([check.result, check.next(1000)], [undefined, null]);
  check.observe(false, 1000);
  t.strictSame([check.result, signal.aborted, check.next(5000)], [false, true, null]);
});
