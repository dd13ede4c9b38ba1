/** Until the cluster's format is raised, agents exchange commands in the form of the previous release. */
import { test } from "tap";
import { LeaderCommands } from "../../../../src/apps/rollout/controller/shell/leader-commands.ts";
import { lowestFormat } from "../../../../src/base/format.ts";
import { receive, send } from "../../../support/leader-commands.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const grant = { projects: ["shop"] };
const deploy = [[{ name: "web" }], false];

test("the leader runs the method that a call names", async (t) => {
  const target = (within) =>
    Object.fromEntries(
      ["deploy", "list", "scale"].map((name) => [name, async (...args) => [name, args, within]]),
    );
  const leader = new LeaderCommands({ name: "services", confine: (_all, within) => target(within) }, {});
  leader.lead({ isClosed: false }, () => target(null));
  const call = (operation, args) => receive(leader, "/services", { operation, args });
  const cases = [
    { sent: ["deployApplication", deploy], ran: ["deploy", deploy, null] },
    { sent: ["restricted", [grant, "list", []]], ran: ["list", [], grant] },
    { sent: ["restricted", [grant, "deployApplication", deploy]], ran: ["deploy", deploy, grant] },
    { sent: ["confined", [grant, "deployApplication", deploy]], ran: ["deploy", deploy, grant] },
    { sent: ["scale", ["restricted", 2]], ran: ["scale", ["restricted", 2], null] },
  ];
  for (const { sent, ran } of cases) t.strictSame(await call(...sent), { result: ran });
  for (const unknown of ["drop", "constructor", "toString"])
    t.match(await call(unknown, []), { error: { message: /does not know this command/ } }, unknown);
  await t.rejects(call("confined", [null, "list", []]), /are required/, "a missing grant is not a full one");
});

test("an agent sends the calls that a command makes", async (t) => {
  async function sent(subject, key, request) {
    const calls = [];
    const modules = {
      clock: new VirtualClock(),
      format: () => lowestFormat,
      leader: { leader: async () => ({ url: "http://leader" }) },
      http: {
        async request(url, { body }) {
          calls.push([url.split("/").at(-1), body.operation, ...body.args]);
          return { result: { id: "db.shop/data", services: [] } };
        },
      },
    };
    await send(new LeaderCommands(subject, modules), key, request);
    return calls;
  }
  const confine = () => ({});
  t.same(
    await sent({ name: "projects", confine }, "GET /projects/:name", { params: { name: "shop" }, grant }),
    [["services", "confined", grant, "project", ["shop"]]],
  );
  t.same(await sent({ name: "volumes" }, "GET /volumes/:id", { params: { id: "web.shop/data" }, grant }), [
    ["volumes", "status", "web.shop/data", false],
    ["volumes", "status", "db.shop/data", false],
  ]);
});
