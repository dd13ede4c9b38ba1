/** Program output that release 0.2.0 has stored. */
import { test } from "tap";
import { withoutProgramOutput } from "../../../../src/apps/replicas/driver/core/program-output.ts";
import { storeKey } from "../../../../src/apps/rollout/controller/core/records.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { servicesWorld, spec } from "../../../support/services-world.ts";

const summary = "exec health check failed: exited with status 1";
const leaking = ({ view }) => [...view.registry.records].filter(([, { value }]) => value.includes("PRIVATE"));

test("each form of output is removed, and the agent's own text is kept", async (t) => {
  const summaries = [
    ...[summary, "exec health check failed: killed by a signal", "systemctl failed", "unshare failed"],
    ...["failed to pull image reg:5000/a:1", "failed to look up image a", "systemd: start web@1.service"],
  ];
  for (const text of summaries) {
    t.equal(withoutProgramOutput(`${text}: PRIVATE: ${summary}: PRIVATE; paused\nPRIVATE`), text);
    t.equal(
      withoutProgramOutput(`version 2 failed: h1: ${text}: PRIVATE; rolling back`),
      `version 2 failed: h1: ${text}; rolling back`,
    );
  }
  for (const text of [`${summary}; see agent logs web@1`, "http health check failed: GET / returned 500"])
    t.equal(withoutProgramOutput(text), text);
});

test("a new leader rewrites what an older one has stored, and keeps the order of events", async (t) => {
  const world = await servicesWorld(t);
  const put = (key, value) =>
    world.kv.put({ key: utf8.encode(storeKey(key)), value: utf8.encode(JSON.stringify(value)) });
  await world.deploy(spec("job", "fail", { mode: "job" }));
  const state = world.cluster().catalog.state("job");
  const problem = "failed to pull image a: PRIVATE";
  await put("state/job", {
    ...state,
    rollout: { ...state.rollout, failure: { reason: problem, unit: null } },
    runs: [{ ...state.runs[0], problem }],
  });
  await put("events/100", [{ time: 1, service: "job", message: problem }]);
  await put("events/101", [{ time: 2, service: "job", message: "last" }]);
  await world.kv.deleteRange({ key: utf8.encode("/_coreos.com/fleet/format") });
  await world.pass();
  const before = world.events("job");

  await world.replaceLeader();
  t.same(world.events("job"), [...before, "failed to pull image a", "last"]);
  t.same(leaking(world), []);
  t.notOk(world.view.registry.records.has("events/100"), "the ring has moved to the timeline");
});
