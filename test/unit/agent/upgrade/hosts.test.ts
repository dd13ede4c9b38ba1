/** What a server learns about the hosts before an upgrade starts. */
import { test } from "tap";
import { observe } from "../../../../src/agent/upgrade/shell/hosts.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { scripted } from "../../cli/scripted.ts";

/** The leader lists the host as down four times, and then as up. */
async function observedState(url) {
  let reads = 0;
  const modules = {
    clock: systemClock,
    machines: async () => [],
    server: { store: { members: { list: () => [] } }, admin: { call: async () => ({ alarms: [] }) } },
    security: {
      servers: async () => [],
      hostAddresses: async () => [{ name: "w1", url }],
      status: async () => ({ hosts: [{ name: "w1", state: ++reads > 4 ? "up" : "down" }] }),
    },
  };
  return (await observe(modules, undefined, { isFirst: true })).hosts[0].state;
}

test("only a host that responds gets time to find a new leader", async (t) => {
  const responding = await scripted(t, {
    "/host-upgrade": [[200, { architecture: "x64", uptimeMs: 1, working: [] }]],
  });
  t.equal(await observedState(responding.endpoint), "up");
  const broken = await scripted(t, { "/host-upgrade": [(request) => request.socket.destroy()] });
  t.equal(await observedState(broken.endpoint), "down");
});
