/** The short form of `npm run chaos -- --go-client`. */
import tap, { test } from "tap";
import { buildEtcdGo } from "../clients/etcd-go.ts";
import { buildForeign } from "../clients/foreign-client.ts";
import { runForTest } from "./run-for-test.ts";

// The default of 30 s applies when the file is run directly.
tap.setTimeout(900_000);

test("each write of etcd's Go client is applied at most once", async (t) => {
  const program = await buildForeign(t, { name: "etcd-go", tools: ["go"] }, buildEtcdGo);
  if (program === undefined) return;
  const run = await runForTest(["--go-client", "--minutes", "0.4", "--seed", "2"]);
  t.comment(run.result);
  t.equal(run.code, 0, run.code === 0 ? "the history is linearizable" : run.output);
});
