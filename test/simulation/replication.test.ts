/** The `Replication` setting of a project with a standby: its default, who may change it, and what a change restarts. */
import { test } from "tap";
import { withReplication } from "../../src/apps/rollout/controller/core/standby/standby.ts";
import { formats } from "../../src/base/format.ts";
import { Project } from "./standby/project.ts";

test("the default is sync, from the format that has it", async (t) => {
  const setting = { sizeBytes: 2 ** 30, failover: "automatic" } as const;
  t.same(withReplication(setting, formats.pairs), { ...setting, replication: "sync" });
  t.same(withReplication({ ...setting, replication: "async" }, formats.pairs - 1), setting);
  t.throws(() => withReplication({ ...setting, replication: "sync" }, formats.pairs - 1), /agent upgrade/);
});

test("only an operator changes it, and that restarts nothing", async (t) => {
  const project = await Project.start(t.testdir());
  const services = ["db"];
  const units = () => [...project.catalog.registry.units.values()];
  const stored = () => project.catalog.stableVersion("db.shop").spec.standby.replication;
  const confined = (command, ...args) =>
    project.world.services.within({ projects: ["shop"] })[command](...args);
  const asDeployer = { services: () => ({ deploy: (...args) => confined("deploy", ...args) }) };
  await project.deploy({ line: "Standby: 1G", services });
  await project.pass(15_000);
  const [first] = units();
  t.match([stored(), first.requirements], ["sync", { lost: "stop", replica: { leased: true } }]);

  const { plan } = await project.deploy({ line: "Standby: 1G, Replication: async", services });
  t.match(plan, { length: 1, 0: { text: "REMOVES synchronous replication", isLoss: true } });
  await project.pass(15_000);
  t.same([stored(), units().map(({ name }) => name)], ["async", [first.name]]);

  const { notes } = await project.deploy({ line: "Standby: 1G, Replication: sync", services }, asDeployer);
  t.match(notes.at(-1), "Replication setting is ignored");
  await project.command("remove", () => confined("remove", "db.shop"));
  await project.pass(15_000);
  await project.deploy({ line: "", services }, asDeployer);
  await project.pass(15_000);
  t.equal(stored(), "async", "the setting outlasts the services");
});
