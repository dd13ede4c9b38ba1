import { test } from "tap";
import type { MachineReport } from "../../../../src/units/core/report.ts";
import { EngineAccess } from "../../../../src/units/shell/engine-access.ts";
import type { PeerHttp } from "../../../../src/units/shell/ports.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

test("who asks is told that the engine does not answer, although reports get through", async (t) => {
  const clock = new VirtualClock();
  const http: PeerHttp = {
    async request(_url, { method }) {
      if (method === "GET") throw new Error("no answer in time");
      return { confirmed: true };
    },
  };
  const leader = { leader: async () => ({ self: false, url: "http://192.0.2.1:2379" }) };
  const access = new EngineAccess({ agentTtlMs: 5_000 }, { clock, http, own: () => null, leader });
  let problem: string | null = null;
  void access.machines().catch((error: Error) => {
    problem = error.message;
  });
  for (let second = 0; second < 10 && problem === null; second++) {
    await access.report({ machine: { id: "m1" } } as MachineReport);
    await clock.pass(1_000, 50);
  }
  t.match(problem, /the unit engine at http:\/\/192.0.2.1:2379 failed/);
});
