/** The forwarding route gives the commands of the previous release their current names. */
import { test } from "tap";
import { forwardingRoute } from "../../../../src/apps/rollout/controller/api/forwarding.ts";

const grant = { projects: ["shop"] };
const deploy = [[{ name: "web" }], false];

test("a forwarded command reaches the leader under its current name", async (t) => {
  const route = forwardingRoute("services", {
    bodyLimit: 1024,
    commands: () => ({ perform: async (call) => call }),
  });
  const cases = [
    { sent: ["deployApplication", deploy], performed: ["deploy", deploy] },
    { sent: ["restricted", [grant, "list", []]], performed: ["confined", [grant, "list", []]] },
    {
      sent: ["restricted", [grant, "deployApplication", deploy]],
      performed: ["confined", [grant, "deploy", deploy]],
    },
    {
      sent: ["confined", [grant, "deployApplication", deploy]],
      performed: ["confined", [grant, "deploy", deploy]],
    },
    { sent: ["scale", ["restricted", 2]], performed: ["scale", ["restricted", 2]] },
  ];
  for (const { sent, performed } of cases) {
    const { operation, args } = await route.handle({ body: { operation: sent[0], args: sent[1] } }, {});
    t.strictSame([operation, args], performed);
  }
});
