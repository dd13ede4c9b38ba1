/** An operator and a pipeline deploy the same project. */
import { test } from "tap";
import { noteId } from "../../../../../../src/apps/spec/model/notes.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "podman", "volumes"] };
const grant = { projects: ["shop"], blocksLinkLocal: true };
const pin = { digest: `sha256:${"a".repeat(64)}`, source: "pushed", size: 1, architectures: [] };
const db = (image: string) => ({
  ...spec("db"),
  unit: [],
  container: { image },
  volumes: [{ source: "data", target: "/data" }],
});

async function open(t) {
  const world = await servicesWorld(
    t,
    { h1: { offer } },
    { lookUpImage: async () => ({ type: "found", pin }) },
  );
  const deploy = async (user: string, specs, more = {}, dryRun = false) => {
    const application = {
      project: "shop",
      compose: true,
      source: user,
      path: `/${user}`,
      services: ["db"],
      ...more,
    };
    const args = [specs, dryRun, {}, application, user];
    const response = await (user === "ci"
      ? world.callWithin(grant, "deploy", ...args)
      : world.call("deploy", ...args));
    await world.pass(5000);
    return response;
  };
  return { world, deploy };
}

test("the database keeps running, and nothing is noted", async (t) => {
  const { world, deploy } = await open(t);
  const images = { operator: "localhost/shop-db", ci: "localhost/shop.project/shop-db" };
  await deploy("operator", [db(images.operator)]);
  for (const user of ["ci", "operator", "ci"]) {
    const { notes, plan, changes } = await deploy(user, [db(images[user])]);
    const effects = plan.filter(({ text }) => !text.endsWith("needs no restart"));
    t.same([notes, effects, changes[0].warnings], [undefined, [], []], user);
    t.same([...world.running.keys()], ["db.shop@1.service"]);
  }
  t.match(world.cluster().catalog.membership("db.shop").replicas, [{ blocksLinkLocal: true }]);
});

test("a note is repeated only after it has ceased to apply", async (t) => {
  const { deploy } = await open(t);
  const specs = [db("localhost/shop.project/shop-db")];
  const repeated = async (user: string, noteIds: number[], dryRun = false) =>
    (await deploy(user, specs, { noteIds }, dryRun)).repeatedNotes ?? [];
  t.same(await repeated("operator", [1], true), []);
  t.same(await repeated("operator", [1]), [], "a dry run does not count");
  t.same(await repeated("ci", [1, 2]), [1]);
  t.same(await repeated("operator", [1]), [1]);
  t.same(await repeated("ci", [1, 2]), [1, 2], "the operator's deploy has not made it new");
  await repeated("ci", [1]);
  t.same(await repeated("ci", [1, 2]), [1]);
});

test("a note keeps its ID when its line moves", async (t) => {
  t.equal(noteId("warning: a/compose.yaml, line 3: user: odd"), noteId("warning: b.yaml, line 9: user: odd"));
  t.not(noteId("note: one"), noteId("note: two"));
});
