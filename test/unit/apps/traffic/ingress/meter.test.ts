import { test } from "tap";
import { failureVariable } from "../../../../../src/apps/traffic/ingress/core/names.ts";
import { parseActivity } from "../../../../../src/apps/traffic/ingress/core/output.ts";
import { Meter } from "../../../../../src/apps/traffic/ingress/host/meter.ts";

const [eresp, hrsp5xx] = [14, 43];
const row = (server, counts) => Object.assign(Array(100).fill(0), ["a.test", server], counts).join();

for (const [version, errors] of Object.entries({ "2.6.12": 2, "3.0.11": 4 }))
  test(`HAProxy ${version}: two dropped connections count although a request fails during the reading`, async (t) => {
    let stat = "";
    const variable = `${failureVariable("a.test")}: type=str value=<2/1/>`;
    const meter = new Meter({
      worker: async (command = "") => (command.startsWith("show") ? stat : variable),
    });
    const activity = parseActivity(`Name: HAProxy\nVersion: ${version}\nPid: 1\n`);
    await meter.read(activity, 0, 0);
    stat = `${row("10.0.0.1:80", { [eresp]: errors })}\n${row("BACKEND", { [hrsp5xx]: 2 })}\n`;
    const added = await meter.read({ ...activity, events: 2 }, 1000, 1000);
    t.has(added.get("a.test/10.0.0.1:80"), { requests: 2, failures: 2 });
  });
