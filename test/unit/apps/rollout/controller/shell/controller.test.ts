/** The controller's behaviour, one scenario each. Faults are the simulator's job (test/simulation/cluster/deployer.ts). */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const fleet = (name, value) => ({ section: "X-Fleet", name, value });
const volumes = [{ source: "data", target: "/data", readOnly: false }];
const publish = [{ hostPort: 80, port: 8080, protocol: "tcp" }];
const hostPort = { network: "host", publish: [{ hostPort: 80, port: 80, protocol: "tcp" }] };
const container = {
  entrypoint: null,
  command: null,
  environment: [],
  user: null,
  workingDirectory: null,
  readOnly: false,
  stopGraceMs: 1000,
};
const box = (image, more = {}) => ({
  ...spec("box", "", more),
  unit: [],
  container: { ...container, image: `localhost/${image}` },
});
const zones = {
  a1: { metadata: { zone: "a" } },
  a2: { metadata: { zone: "a" } },
  a3: { metadata: { zone: "a" } },
  b1: { metadata: { zone: "b" } },
};
/** The creations and removals of replicas after the first `skip`, such as `+4 -1`. */
const steps = (world, name, skip) =>
  world
    .events(name)
    .flatMap((event) => /^(created|removed) \w+@(\d+)/.exec(event)?.slice(1).join("") ?? [])
    .slice(skip)
    .join(" ")
    .replaceAll("created", "+")
    .replaceAll("removed", "-");

test("a rollout starts each new replica before it stops an old one", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web", "good 1", { replicas: 3 }));
  t.equal(world.hostsOf("web"), "h1 h2 h3");
  const [change] = await world.deploy(spec("web", "good 2", { replicas: 3 }));
  t.match(change, {
    action: "update",
    version: 2,
    diff: ["- [Service] ExecStart=/good 1", "+ [Service] ExecStart=/good 2"],
  });
  t.equal(steps(world, "web", 3), "+4 -1 +5 -2 +6 -3");
  t.equal(world.hostsOf("web"), "h1 h2 h3");
  t.match(await world.status("web"), {
    status: "healthy",
    version: 2,
    updated: 3,
    rollout: { phase: "deployed" },
  });

  const { revision } = world.kv.store;
  t.match(await world.deploy(spec("web", "good 2", { replicas: 3 })), [{ action: "none", version: 2 }]);
  await world.pass(20_000);
  t.equal(world.kv.store.revision, revision, "an unchanged deploy and idle time write nothing");

  await world.call("remove", "web");
  await world.pass();
  const keys = await world.kv.range({ key: Buffer.from("/"), range_end: Buffer.from("0"), keys_only: true });
  t.same(
    keys.kvs
      .map(({ key }) => `${key}`)
      .filter(
        (key) => !/timeline|operations|removed|engine-leader|format|secret-version|values-key/.test(key),
      ),
    [],
    "removal leaves no unit or version",
  );
});

test("a host port makes a rollout stop first, Parallelism at a time", async (t) => {
  const world = await servicesWorld(t);
  const more = { replicas: 3, ...hostPort, rollout: { parallelism: 2 } };
  await world.deploy(spec("web", "good 1", more));
  await world.deploy(spec("web", "good 2", more));
  t.match(steps(world, "web", 3), /^-\d -\d \+4 \+5 -\d \+6$/);
  await t.rejects(
    world.deploy(spec("other", "good", { publish })),
    /port 80\/tcp: the service web publishes it/,
  );
  await t.rejects(
    world.deploy(spec("other", "good", { publish: [{ ...publish[0], hostPort: 2379 }] })),
    /reserved for the agent/,
  );
});

test("a failed deploy leaves the running replicas alone, also if it asked for fewer", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3 }));
  await world.deploy(spec("web", "crash", { replicas: 1 }));
  t.equal(steps(world, "web", 3), "+4 -4");
  t.match(await world.status("web"), {
    ...{ version: 1, healthy: 3, wanted: 3 },
    rollout: {
      phase: "rolled-back",
      failure: { unit: "web@4.service", reason: /3 restarts: exited with status 1/ },
    },
  });
  t.same(
    (await world.call("history", "web")).versions.map(({ outcome }) => outcome),
    ["failed", "current"],
  );
});

test("a second deploy is refused during a rollout, and rollback cancels the first", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  await world.deploy(spec("web", "hang"));
  await t.rejects(world.call("deploy", [spec("web", "good 3")], false), /rollout in progress/);
  await world.call("rollback", "web");
  await world.pass();
  t.match(await world.status("web"), {
    version: 1,
    replicas: [{ unit: "web@1.service" }],
    rollout: { phase: "rolled-back", failure: { reason: /cancelled/ } },
  });
  await t.rejects(world.call("rollback", "web"), /no earlier deployed version/);
});

test("OnFailure=pause holds both versions until the next deploy", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  await world.deploy(spec("web", "hang", { rollout: { onFailure: "pause" } }));
  await world.pass(5000);
  t.match(await world.status("web"), {
    status: "paused",
    replicas: { length: 2 },
    rollout: { failure: { reason: /within 5s/ } },
  });
  await t.rejects(world.call("scale", "web", 2), /is paused/);
  await world.deploy(spec("web", "good 3"));
  t.match(await world.status("web"), { status: "healthy", version: 3, replicas: { length: 1 } });
});

test("dependencies go first, and one failure rolls the whole deploy back", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("db"), spec("web", "good", { dependsOn: ["db"] }));
  await world.deploy(spec("db", "good 2"), spec("web", "crash", { dependsOn: ["db"] }));
  t.match(steps(world, undefined, 2), /^\+2 -1 \+2 .*\+3/);
  t.match(await world.status("db"), {
    version: 1,
    healthy: 1,
    rollout: { phase: "rolled-back", failure: { reason: /web failed/ } },
  });
});

test("cancelling one service of a deploy cancels the others", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("db"), spec("web"));
  await world.deploy(spec("db", "good 2"), spec("web", "hang"));
  await world.call("rollback", "web");
  await world.pass();
  t.match(await world.status("db"), { version: 1, healthy: 1, rollout: { phase: "rolled-back" } });
});

test("replicas are placed by capacity, features and zone", async (t) => {
  const world = await servicesWorld(t, zones);
  await world.deploy(spec("web", "good", { replicas: 4, spread: "zone" }));
  t.equal(world.hostsOf("web"), "a1 a2 b1 b1");
  const big = spec("big", "good", { replicas: 5, memoryBytes: 600 * 2 ** 20 });
  const { changes } = await world.call("deploy", [big], true);
  t.match(changes[0].placement[4], {
    host: null,
    problem: /and 1 more: not enough memory: needs 600M, has 424M unreserved/,
  });
  await t.rejects(world.status("big"), /not found/, "a dry run writes nothing");
  await world.deploy({ ...big, replicas: 4 });
  await world.call("scale", "big", 5);
  await world.pass();
  t.match((await world.call("explain", "big")).replicas[4], { host: null, reason: /not enough memory/ });
  await world.addHost("old", { offer: null });
  await world.addHost("c1");
  await world.pass();
  t.equal(world.hostsOf("big"), "a1 a2 a3 b1 c1");
  await world.deploy(box("a"));
  t.match((await world.status("box")).replicas[0].problem, /podman is not installed/);
});

test("a drain starts replacements first and names what stays, and rebalance evens out", async (t) => {
  const world = await servicesWorld(t, { h1: {}, h2: {} });
  const services = [
    spec("web", "good", { replicas: 4 }),
    spec("disk", "good", { replicas: 2, volumes }),
    spec("edge", "good", { replicas: 2, ...hostPort }),
    spec("each", "good", { replicas: "all" }),
  ];
  await world.deploy(...services);
  await world.drain("h1");
  await world.pass();
  t.equal(world.hostsOf("web"), "h2 h2 h2 h2");
  t.match(steps(world, "web", 4), /^\+5 -\d \+6 -\d$/);
  t.same(
    (await world.call("replicasOn", "h1")).replicas.map(({ service, tiedBy }) => `${service}: ${tiedBy}`),
    ["disk: its volume is on this host", "each: Replicas=all", "edge: no other host is eligible"],
  );
  await t.rejects(world.call("restart", "edge"), /h1, which is draining/);
  await world.addHost("h3");
  await world.pass();
  t.same([world.hostsOf("edge"), world.hostsOf("each")], ["h2 h3", "h1 h2 h3"]);
  await world.drain("h1", "");
  await world.pass();
  t.equal((await world.call("rebalance", [])).moving.length, 2);
  await world.pass();
  t.equal(world.hostsOf("web"), "h1 h2 h2 h3");
  t.same((await world.call("rebalance", [])).moving, []);
});

test("a volume keeps its replica on one host through rollouts, scaling and host loss", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("disk", "good", { volumes }));
  const home = world.hostsOf("disk");
  await world.deploy(spec("load", "good", { replicas: 5, unit: [fleet("MachineID", home)] }));
  await world.call("scale", "disk", 0);
  await world.deploy(spec("disk", "good 2", { volumes }));
  t.equal(world.hostsOf("disk"), home);
  world.powerOff(home);
  await world.pass(15_000);
  t.equal(world.hostsOf("disk"), "");
  t.match(await world.status("disk"), { status: "down", replicas: [{ problem: /is down/ }] });
});

test("a replica that stays unhealthy moves to another host, with a backoff", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  const { host, set } = world.running.get("web@1.service");
  set({ health: "unhealthy", restarts: 3 });
  await world.pass(9000);
  t.equal(world.hostsOf("web"), host);
  await world.pass(3000);
  t.match(world.hostsOf("web"), new RegExp(`^(?!${host})h\\d$`));
});

test("a job retries, and its deploy fails with the last exit status", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("migrate", "fail", { mode: "job", retries: 1 }));
  t.match(await world.status("migrate"), {
    runs: [{ attempt: 2, state: "failed", exitStatus: 3 }, { attempt: 1 }],
    rollout: { phase: "rolled-back", failure: { reason: /attempt 2: exited with status 3/ } },
  });
  await world.deploy(spec("migrate", "succeed", { mode: "job" }));
  t.match(await world.status("migrate"), {
    status: "succeeded",
    replicas: { length: 0 },
    rollout: { phase: "deployed" },
  });
  await t.rejects(world.deploy(spec("migrate")), /before changing its mode/);
});

test("a scheduled job runs each tick, and skips ticks while a run is active", async (t) => {
  const world = await servicesWorld(t);
  const job = { mode: "job", schedule: "*:*:0/5" };
  await world.deploy(
    spec("cron", "succeed", job),
    spec("slow", "hang", { ...job, rollout: { deadlineMs: 300_000 } }),
  );
  await world.pass(12_000);
  t.same(
    (await world.status("cron")).runs.map(({ tick, state }) => `${tick} ${state}`),
    ["15000 succeeded", "10000 succeeded", "5000 succeeded"],
  );
  t.equal((await world.status("slow")).runs.length, 1);
  t.match(world.events("slow").at(-1), /^skipped the run of/);
});

test("a new secret value rolls its users, and old values stay for rollbacks", async (t) => {
  const world = await servicesWorld(t);
  const web = spec("web", "good", { secrets: [{ name: "key", target: "key" }] });
  await t.rejects(world.deploy(web), /run agent secret create key/);
  world.secrets.set("key", 7);
  await world.deploy(web, spec("other"));
  world.secrets.set("key", 9);
  t.match(await world.call("rollSecret", "key"), {
    changes: { length: 1, 0: { name: "web", action: "update" } },
  });
  await world.pass();
  t.same(await world.call("usersOfSecret", "key"), [{ service: "web", versions: [7, 9] }]);
  await world.deploy(spec("web"));
  world.secrets.clear();
  await t.rejects(world.call("rollback", "web"), /value of the secret key that has been deleted/);
});

test("ten versions are kept, with the deployed one always among them", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  for (let i = 0; i < 11; i++) await world.deploy(spec("web", `crash ${i}`));
  t.same(
    (await world.call("history", "web")).versions.map(({ version }) => version),
    [12, 11, 10, 9, 8, 7, 6, 5, 4, 1],
  );
});

test("a stop-first rollout fetches the image before it stops anything", async (t) => {
  const world = await servicesWorld(t, { h1: { offer: { features: ["podman", "overlay"] } } });
  await world.deploy(box("a", { volumes }));
  await world.deploy(box("missing", { volumes }));
  t.match(await world.status("box"), {
    replicas: [{ unit: "box@1.service" }],
    rollout: { failure: { reason: "h1: no such image" } },
  });
  await world.deploy(box("b", { volumes }));
  t.equal(steps(world, "box", 1), "+2 -2 +3 -3 -1 +4");
});

test("after scaling down, a volume stays on the host that kept its replica", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("disk", "good", { replicas: 2, volumes }));
  for (const command of [
    ["restart", "disk"],
    ["scale", "disk", 1, true],
  ])
    await world.call(...command).then(() => world.pass());
  const home = world.hostsOf("disk");
  await world.call("restart", "disk");
  await world.pass();
  t.equal(world.hostsOf("disk"), home);
  await t.rejects(
    world.deploy(spec("disk", "good", { volumes, unit: [fleet("MachineID", "h3")] })),
    /constraints exclude/,
  );
});

test("a dry run reports that a rollout has no room for its extra replica", async (t) => {
  const world = await servicesWorld(t);
  const more = { replicas: 3, memoryBytes: 600 * 2 ** 20 };
  await world.deploy(spec("web", "good", more));
  const { changes } = await world.call("deploy", [spec("web", "good 2", more)], true);
  t.match(changes[0].placement[3].problem, /not enough memory.*set Order=stop-first/);
});

test("a job that hangs fails at its deadline, and a cancelled one does not rerun the old version", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("migrate", "hang", { mode: "job" }));
  await world.pass(5000);
  t.match((await world.status("migrate")).rollout, {
    phase: "rolled-back",
    failure: { reason: /did not finish within 5s/ },
  });
  await world.deploy(spec("migrate", "succeed", { mode: "job" }));
  await world.deploy(spec("migrate", "hang", { mode: "job" }));
  await world.call("rollback", "migrate");
  await world.pass();
  t.same(
    (await world.status("migrate")).runs.map(({ state }) => state),
    ["cancelled", "succeeded", "failed"],
  );
});

test("a damaged record is ignored", async (t) => {
  const world = await servicesWorld(t);
  for (const key of ["state/x", "events/0"])
    await world.kv.put({
      key: Buffer.from(`/_coreos.com/fleet/services/${key}`),
      value: Buffer.from('{"format":1}'),
    });
  await world.deploy(spec("web"));
  t.match(await world.call("list"), { services: { length: 1 } });
  await t.rejects(world.deploy(spec("x")), /cannot read/);
});

test("a service that is removed and deployed again returns to its volume, or waits for it", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("disk", "good", { volumes }));
  const home = world.hostsOf("disk");
  await world.call("remove", "disk");
  await world.deploy(spec("load", "good", { replicas: 5, unit: [fleet("MachineID", home)] }));
  await world.deploy(spec("disk", "good", { volumes }));
  t.match((await world.status("disk")).replicas, [{ unit: "disk@2.service", host: home }]);
  await world.call("remove", "disk");
  world.powerOff(home);
  await world.pass(15_000);
  t.match(await world.deploy(spec("disk", "good", { volumes })), [
    { warnings: [`it waits for ${home}, which is down`] },
  ]);
  t.equal(world.hostsOf("disk"), "");
});

test("a rollout with Replicas=all does not succeed because every host is draining", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  await world.deploy(spec("each", "good", { replicas: "all" }));
  await world.deploy(spec("each", "hang", { replicas: "all" }));
  await world.drain("h1");
  await world.pass(8000);
  t.match(await world.status("each"), {
    version: 1,
    rollout: { failure: { reason: /no host became eligible/ } },
  });
});
