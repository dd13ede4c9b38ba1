import { test } from "tap";
import { RouteProber } from "../../../../../src/apps/traffic/ingress/shell/route-prober.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const route = { host: "a.test", path: "/", port: 80 };
const target = (serial: number) => ({ address: `10.0.0.${serial}`, port: 80, unit: `web@${serial}.service` });
const watch = (step: string) => ({
  rollout: "7",
  step,
  machines: [],
  routes: [{ id: "a.test" }],
  traffic: {},
});

test("a replica is asked once before and once after a rollout, and again while it fails", async (t) => {
  const clock = new VirtualClock();
  const sent: string[] = [];
  const prober = new RouteProber({
    clock,
    onChange() {},
    async send({ headers }) {
      sent.push(headers["x-argosy-address"]);
      return sent.at(-1) === "10.0.0.2" ? 500 : 200;
    },
  });
  const update = async (step: string, serials: number[], ms: number) => {
    prober.update([watch(step)], [{ service: "web", route, targets: serials.map(target) }]);
    await clock.pass(ms, 50);
    return sent
      .splice(0)
      .map((address) => address.split(".")[3])
      .join();
  };
  t.equal(await update("before", [1], 2500), "1");
  t.equal(await update("during", [1, 2], 2500), "2,2,2");
  t.match(prober.results, [
    { step: "during", unit: "web@2.service", status: 500 },
    { step: "during", unit: "web@1.service", status: 200 },
  ]);
  t.equal(await update("after", [1, 8, 9, 10], 2500), "10,9,8", "only the newest replicas are asked");
  t.equal(await update("after", [], 100), "");
  t.match(prober.results, [{ unit: /^$/, status: 503 }]);
  prober.update([], []);
  t.same(prober.results, []);
});
