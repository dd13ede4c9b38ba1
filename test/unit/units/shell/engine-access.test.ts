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

for (const [title, { agentTtlMs = 30_000, next = { confirmed: true, machines: 100 }, fences }, expected] of [
  ["waits longer", {}, [18_000, 3]],
  ["keeps waiting longer for a new leader", { next: { confirmed: false, reason: "resync" } }, [18_000, 3]],
  ["has time for a retry within a short TTL", { agentTtlMs: 10_000 }, [6000, 3]],
  ["uses short timeouts as soon as it has a fence", { fences: true }, [2000, 1]],
])
  test(`one of 100 hosts ${title}`, async (t) => {
    const answers = [{ confirmed: true, machines: 100 }, next, next];
    const leader = { stretch: 1, leader: async () => ({ self: false, url: "http://192.0.2.1:2379" }) };
    let [isFenced, used] = [false, [0, 0]];
    const http: PeerHttp = {
      async request(_url, { timeoutMs }) {
        used = [timeoutMs, leader.stretch];
        return answers.shift();
      },
    };
    const access = new EngineAccess(
      { agentTtlMs },
      { clock: new VirtualClock(), http, own: () => null, leader, isFenced: () => isFenced },
    );
    for (isFenced of [false, false, fences]) await access.report({ machine: { id: "m1" } } as MachineReport);
    t.same(used, expected);
  });
