/** Which routes of a project hold their responses for its standby. */
import { test } from "tap";
import { assertReplicationOptionKnown } from "../../src/apps/rollout/controller/core/standby/gate.ts";
import { routesIn } from "../../src/apps/spec/model/endpoints.ts";
import { formats } from "../../src/base/format.ts";
import { Project } from "./standby/project.ts";

const routes =
  '["api.test:80", "api.test/events:80 replication=async", "old.test redirect=https://api.test"]';
const file = { services: ["db"], more: `  api: { image: "box:1", x-argosy: { Route: ${routes} } }\n` };

test("the routes of a service without volumes follow the project's setting, unless they opt out", async (t) => {
  const project = await Project.start(t.testdir());
  const gates = () => routesIn(project.catalog.endpoints("api.shop")).map(({ gate }) => gate);
  await project.deploy({ ...file, line: "Standby: 1G" });
  await project.pass(15_000);
  t.strictSame(gates(), ["shop", undefined, undefined]);

  await project.deploy({ ...file, line: "Standby: 1G, Replication: async" });
  await project.pass(15_000);
  t.strictSame(gates(), [undefined, undefined, undefined]);

  const { spec } = project.catalog.stableVersion("api.shop");
  const upgrading = { registry: { format: formats.pairs - 1 } };
  t.throws(() => assertReplicationOptionKnown([spec], upgrading), /finish the upgrade/);
});
