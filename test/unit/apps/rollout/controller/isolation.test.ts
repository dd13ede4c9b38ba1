/** Which services are isolated, and how a project from before that rule gets there, under the real controller. */
import { test } from "tap";
import { openServices } from "../../../../../src/apps/rollout/controller/core/projects/isolation.ts";
import { MemberIndex } from "../../../../../src/apps/spec/model/membership.ts";
import { FilterUpdates } from "../../../../../src/apps/traffic/isolation/core/table.ts";
import { databaseWorld } from "../../../../support/database-world.ts";
import { openProject } from "../../../../support/open-project.ts";
import { spec } from "../../../../support/services-world.ts";

const shop = [spec("db"), spec("web")];

async function open(t) {
  const world = await databaseWorld(t);
  const catalog = () => world.cluster().catalog;
  const change = async (...words) => {
    const response = await world.call(...words);
    await world.pass(4000);
    return response;
  };
  const deploy = (specs, more = {}) => {
    const services = specs.map(({ name }) => name);
    return change(
      "deploy",
      specs,
      false,
      {},
      { project: "shop", compose: true, source: "file", services, ...more },
    );
  };
  return {
    ...world,
    catalog,
    change,
    deploy,
    networksOf: (name) =>
      catalog()
        .stableVersion(name)
        .spec.networks?.map((each) => each.name),
    stillOpen: () => [...openServices(catalog()).values()].flat().map(({ name }) => name),
  };
}

async function withOpenShop(t, specs = shop) {
  const world = await open(t);
  await world.deploy(specs);
  await openProject(world, "shop");
  return world;
}

test("a project is isolated however it got its name", async (t) => {
  const { deploy, change, networksOf, stillOpen } = await open(t);
  await deploy([...shop, spec("agent", "good", { network: "host" })]);
  await deploy(shop, { project: "flag", explicit: true });
  await change("deploy", [spec("db.api", "good", { project: "api" }), spec("plain")], false);
  t.same(["db.shop", "db.flag", "db.api", "agent.shop", "plain"].map(networksOf), [
    ["shop_default"],
    ["flag_default"],
    ["api_default"],
    undefined,
    undefined,
  ]);
  t.same(stillOpen(), []);
  await t.rejects(
    deploy([spec("a"), spec("b")], { project: undefined, otherNames: ["one", "two"] }),
    /deploy each file alone, or pass -p NAME/,
  );
});

test("a file that gains a name is isolated where it is", async (t) => {
  const { deploy, networksOf } = await open(t);
  await deploy(shop, { project: undefined });
  await deploy(shop);
  t.same(networksOf("db"), ["default_shop"]);
});

test("only a deploy that succeeds isolates an open project", async (t) => {
  const { deploy, change, stillOpen, catalog, pass } = await withOpenShop(t);
  await change("restart", "web.shop");
  await change("scale", "db.shop", 2);
  await deploy([spec("db", "crash"), spec("web")]);
  await pass(60_000);
  t.same(stillOpen(), ["db.shop", "web.shop"]);
  t.equal(catalog().membership("web.shop").hasOwnNames, undefined, "a failed deploy takes no names away");
});

test("the plan names the isolation, and the names that it ends", async (t) => {
  const { deploy, change, stillOpen, catalog } = await withOpenShop(t);
  await change("deploy", [spec("mail")], false);
  const { plan, notes } = await deploy(shop);
  t.same(
    plan.map(({ service, text }) => `${service} ${text}`),
    ["db", "web"].map(
      (name) => `${name}.shop becomes isolated: only services on shop_default can connect to it`,
    ),
  );
  t.match(notes, [/write mail.default.argosy.internal for mail/]);
  t.same([stillOpen(), catalog().membership("web.shop").hasOwnNames], [[], true]);
  t.equal((await deploy(shop)).notes, undefined);
});

test("an open replica reaches the isolated ones of its project, and stays open itself", async (t) => {
  const { deploy, catalog, stillOpen } = await withOpenShop(t);
  await deploy(shop, { only: ["db"] });
  t.same(stillOpen(), ["web.shop"]);
  const members = new MemberIndex();
  const [address] = members.set("web.shop", catalog().membership("web.shop"));
  const commands = new FilterUpdates().commands([address], (each) => members.accessOf(each));
  t.match(members.accessOf(address), { networks: ["shop_default"], isIsolated: false });
  t.same(commands.match(/ip_\w+/g), ["ip_networks"]);
});

test("no rollback opens a project again", async (t) => {
  for (const words of [
    ["rollback", "web.shop"],
    ["rollbackProject", "shop"],
  ]) {
    const { deploy, change, stillOpen, catalog, networksOf } = await withOpenShop(t, [...shop, spec("old")]);
    await deploy([spec("db"), spec("web", "good 2")], { prune: true });
    await change(...words);
    t.same(catalog().stableVersion("web.shop").spec.unit, spec("web").unit, "the earlier version runs");
    t.same(stillOpen(), [], words[0]);
    if (words[0] === "rollbackProject") t.same(networksOf("old.shop"), ["shop_default"]);
  }
});
