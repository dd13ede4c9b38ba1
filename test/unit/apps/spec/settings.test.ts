/** Settings that older releases do not understand. test/upgrade/secured.test.ts shows the same on a released build. */
import { test } from "tap";
import { decideDeploy } from "../../../../src/apps/services/core/deploy.ts";
import { replicaText } from "../../../../src/apps/services/core/template.ts";
import { Write } from "../../../../src/apps/services/core/writes.ts";
import { runnableOptions, upgradeRequirement } from "../../../../src/apps/spec/replica-unit.ts";
import { newerSettingsOf } from "../../../../src/apps/spec/settings.ts";
import { checkedSpecs } from "../../../../src/apps/spec/validate.ts";
import { writeUnit } from "../../../../src/units/core/registry-writes.ts";
import { hashOfUnitText, parseUnitFile } from "../../../../src/units/core/unit-file.ts";
import { newerVersion } from "../../../support/newer-settings.ts";
import { servicesWorld } from "../../../support/services-world.ts";

const version = newerVersion("web", "/good");
const upgraded = { offer: { features: ["setting:capDrop"] } };
const obstacle = "runs a release without the setting capDrop; upgrade it";

test("a field at its default is not a newer setting, and any other field or choice is", async (t) => {
  const probes = [
    { type: "http", port: 1 },
    { type: "tcp", port: 1 },
    { type: "exec", command: ["a"] },
    { type: "notify" },
  ];
  const [spec, ...others] = probes.flatMap((probe) =>
    checkedSpecs([
      {
        ...{
          name: "web",
          container: { image: "box", environment: [{ name: "A", value: "" }] },
          health: { probe },
        },
        ...{
          volumes: [{ source: "a", target: "/a" }],
          publish: [{ hostPort: 1, port: 1 }],
          secrets: [{ name: "a" }],
        },
      },
    ]),
  );
  t.strictSame([spec, ...others].flatMap(newerSettingsOf), [], "a new field must be optional()");
  const newer = {
    ...spec,
    container: { ...spec.container, capDrop: ["ALL"], init: false, ulimits: {} },
    publish: [{ hostPort: 1, port: 1, protocol: "sctp", address: "::1" }],
  };
  t.strictSame(newerSettingsOf(newer), [
    "container.capDrop",
    "container.init",
    "container.ulimits",
    "publish.address",
    "publish.protocol=sctp",
  ]);
});

test("only a host that supports the setting removes the requirement", async (t) => {
  const options = parseUnitFile(replicaText(version, {}));
  const isBlocked = (features) =>
    runnableOptions(options, features).some(({ value }) => value === upgradeRequirement.value);
  t.strictSame([[], ["setting:other"], ["setting:capDrop"]].map(isBlocked), [true, true, false]);
});

test("a replica runs only on a host that supports its settings, and leaves one that is downgraded", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const text = replicaText(version, {});
  await world.kv.txn(writeUnit("web@1.service", { hash: hashOfUnitText(text), text }, "launched", null));
  const obstacles = () =>
    world
      .cluster()
      .engine.explain("web@1.service")
      .machines.map((each) => each.obstacle);
  await world.pass();
  t.strictSame([world.hostsOf("web"), obstacles()], ["", [obstacle]]);
  await world.addHost("h2", upgraded);
  await world.pass();
  t.equal(world.hostsOf("web"), "h2");
  world.offer("h2", { features: [] });
  await world.pass();
  t.strictSame([world.hostsOf("web"), obstacles()], ["", [obstacle, obstacle]]);
});

test("an older server prevents the deploy, and an older leader leaves the service alone", async (t) => {
  const world = await servicesWorld(t, { h1: upgraded, h2: {} });
  const paths = { filled: new Map(), unchecked: new Map() };
  const facts = { cause: "deploy", secretVersions: new Map(), hasOverlay: false, agentPorts: [], paths };
  const deploy = (serverNames) => decideDeploy([version.spec], { ...facts, serverNames }, world.cluster());
  t.throws(() => deploy(["h1", "h2"]), { message: `cannot deploy web: h2 ${obstacle}` });
  const [edit] = deploy(["h1"]).edits;
  t.equal(edit.state.format, 2, "the first release with services ignores this state");

  const { success } = new Write(world.cluster().catalog, 0).edit(edit).request(0, 0);
  await world.kv.txn({ success });
  await world.pass();
  t.match(await world.status("web"), {
    replicas: { length: 0 },
    warnings: [/leader runs a release without the setting capDrop/],
  });
  const { hosts } = await world.call("explain", "web");
  t.strictSame(
    hosts.map((host) => host.obstacle),
    [null, obstacle],
  );
  await world.call("remove", "web");
  t.strictSame(await world.call("list"), { services: [] });
});
