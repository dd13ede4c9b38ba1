/** The unit commands against a fake fleet API: what they write, what they wait for, what they say. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Test, test } from "tap";
import { unitWord } from "../../../src/cli/unit/unit-name.ts";
import { until } from "../../support/until.ts";
import { FakeFleet } from "./fake-fleet.ts";
import { call, type Seen } from "./fake-terminal.ts";

const text = "[Service]\nExecStart=/bin/sleep 100\n";
const options = [{ section: "Service", name: "ExecStart", value: "/bin/sleep 100" }];

interface World {
  readonly fleet: FakeFleet;
  /** Writes a unit file and gives its path. */
  file(name: string, content?: string): string;
  unit(...words: string[]): Promise<Seen>;
}

async function world(t: Test): Promise<World> {
  const fleet = await FakeFleet.start();
  const dir = mkdtempSync(join(tmpdir(), "argosy-unit-"));
  t.teardown(() => fleet[Symbol.asyncDispose]());
  t.teardown(() => rmSync(dir, { recursive: true }));
  return {
    fleet,
    file(name, content = text) {
      writeFileSync(join(dir, name), content);
      return join(dir, name);
    },
    unit: (...words) => call(["unit", ...words], { AGENT_ENDPOINT: fleet.endpoint }),
  };
}

test("what a word names", async (t) => {
  const table: ReadonlyArray<readonly [string, string, string | undefined]> = [
    ["hello.service", "hello.service", undefined],
    ["hello", "hello.service", undefined],
    ["./units/hello.timer", "hello.timer", undefined],
    ["x.target", "x.target.service", undefined],
    ["/u/web@1", "web@1.service", "/u/web@.service"],
    ["web@.service", "web@.service", undefined],
    ["a@b@c.socket", "a@b@c.socket", "a@.socket"],
  ];
  for (const [word, name, template] of table) {
    t.equal(unitWord(word).name, name);
    t.equal(unitWord(word).template?.path, template);
  }
});

test("start hands the file in and waits until it runs", async (t) => {
  const { fleet, file, unit } = await world(t);
  const seen = await unit("start", file("hello.service"));
  t.same(seen, { code: 0, out: "Unit hello.service launched on h1\n", err: "" });
  t.same(fleet.changes, [
    `PUT hello.service ${JSON.stringify({ name: "hello.service", options, desiredState: "launched" })}`,
  ]);
  fleet.changes.length = 0;
  await unit("load", "hello");
  t.same(
    fleet.changes,
    ['PUT hello.service {"name":"hello.service","desiredState":"loaded"}'],
    "without a file: its own",
  );
});

test("submit, load, no-block, several at once", async (t) => {
  const { fleet, file, unit } = await world(t);
  t.match(await unit("submit", file("a.service")), { code: 0, out: "Unit a.service inactive\n" });
  t.match(await unit("submit", file("a.service")), { code: 0, out: "Unit a.service already exists\n" });
  t.match(await unit("load", file("b.service"), file("c.service")), {
    code: 0,
    out: "Unit b.service loaded on h1\nUnit c.service loaded on h1\n",
  });
  fleet.homeless.add("d.service");
  t.match(await unit("start", "--no-block", file("d.service")), {
    code: 0,
    out: "Triggered unit d.service start\n",
  });
  const late = await unit("start", "--timeout", "300ms", "d.service");
  t.match(late, {
    code: 1,
    err: /d\.service is still inactive and unscheduled after 300ms; the cluster will keep trying/,
  });
});

test("a restart does not wait for the stop, so that nothing stays stopped if it is broken off", async (t) => {
  const { fleet, unit } = await world(t);
  for (const name of ["a.service", "b.service"]) {
    fleet.add(name, "launched", []);
    // They never stop.
    fleet.homeless.add(name);
  }
  await unit("restart", "a", "b");
  t.strictSame(
    fleet.changes.map((change) => /^PUT (.).*:"(\w+)"/.exec(change)?.slice(1).join(" ")),
    ["a loaded", "a launched", "b loaded", "b launched"],
  );
});

test("who waits for a unit outlasts an agent that restarts", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.absences = 3;
  for (const words of [
    ["start", file("a.service")],
    ["restart", "a"],
    ["stop", "a"],
    ["unload", "a"],
    ["destroy", "a"],
  ])
    t.match(await unit(...words), { code: 0 }, `${words[0]}`);
});

test("why a unit is nowhere", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.homeless.add("d.service");
  const start = unit("start", file("d.service"));
  await until("it asks", () => fleet.explained.has("d.service"));
  fleet.homeless.clear();
  t.match(await start, {
    code: 0,
    err: /is waiting: no eligible machine; see agent unit explain d\.service\n/,
  });
  t.equal(
    (await unit("explain", "d")).out,
    `d.service should be launched: no eligible machine

MACHINE   NAME  UNITS  VERDICT
01234567  h1    3      it lacks disk=ssd
`,
  );
});

test("a unit whose file its machine cannot use", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.stuck.set("wrong.service", "bad-setting");
  t.match(await unit("start", "--timeout", "20s", file("wrong.service")), {
    code: 1,
    err: /wrong\.service cannot start on h1: .*failed to load \(bad-setting\); see agent unit status wrong\.service, then submit/,
  });
});

test("a unit that its machine cannot start", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.stuck.set("late.service", "loaded");
  const start = unit("start", file("late.service"));
  await until("it asks", () => fleet.inspected.has("late.service"));
  fleet.stuck.clear();
  t.match(await start, {
    code: 0,
    err: /machine h1 has not started it yet; if this persists, check that agent's log/,
  });
});

test("a unit that does not stay up", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.reports.set("bad.service", ["failed", "failed"]);
  t.match(await unit("start", file("bad.service")), {
    code: 1,
    err: /bad\.service was launched on h1 but has failed; see agent unit status bad\.service/,
  });
  fleet.reports.set("once.service", ["inactive", "dead"]);
  t.same(await unit("start", file("once.service")), {
    code: 0,
    out: "Unit once.service launched on h1, and has exited\n",
    err: "",
  });
  const misspelt = file("typo.service", `${text}[X-Fleet]\nMachineMetadta=a=b\n`);
  t.match(
    (await unit("start", misspelt)).err,
    "unknown [X-Fleet] option MachineMetadta is ignored; did you mean MachineMetadata?",
  );
});

test("a bad file, or none, and nothing is written", async (t) => {
  const { fleet, file, unit } = await world(t);
  const good = file("good.service");
  for (const [name, content] of [
    ["empty.service", ""],
    ["plain.service", "ExecStart=/bin/true\n"],
    ["open.service", "[Service\nExecStart=/bin/true\n"],
    ["option.service", "[Service]\nExecStart\n"],
  ] as const) {
    const seen = await unit("start", good, file(name, content));
    t.equal(seen.code, 1, name);
    t.match(seen.err, name);
    t.match(seen.err, /^agent: .*\n$/, "one line");
  }
  t.match(await unit("start", good, "a b.service"), { code: 1, err: /invalid character ' ' in unit name/ });
  const missing = await unit("start", good, "nowhere.service");
  t.match(missing, { code: 1, err: /nowhere\.service not found in the cluster, and there is no file/ });
  t.same(fleet.changes, []);
});

test("replace", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.add("a.service", "launched", options);
  const same = await unit("start", "--replace", file("a.service", `# comment\n${text}`));
  t.match(same, { code: 0, err: "" });
  t.notMatch(fleet.changes.join(), "options");
  const newer = file("a.service", "[Service]\nExecStart=/bin/sleep 200\n");
  t.match(await unit("start", newer), { code: 0, err: /differs from local unit file .*\. Add --replace/ });
  t.notMatch(fleet.changes.join(), "options");
  t.match(await unit("load", "--replace", "--no-block", newer), {
    err: /can not replace Unit\(a\.service\) in state 'launched'/,
  });
  t.notMatch(fleet.changes.join(), "options");
  fleet.add("a.service", "launched", options);
  t.match(await unit("start", "--replace", newer), { code: 0, err: "" });
  t.match(fleet.changes.join(), "sleep 200");
});

test("instances of a template", async (t) => {
  const { fleet, file, unit } = await world(t);
  const template = file("web@.service");
  t.match(await unit("start", template.replace("@", "@1"), template.replace("@", "@2")), { code: 0 });
  t.same([...fleet.units.keys()], ["web@1.service", "web@2.service"]);
  fleet.add("db@.service", "inactive", options);
  t.match(await unit("start", "db@x"), { code: 0 });
  t.same(fleet.units.get("db@x.service")?.options, options, "from the cluster's template");
});

test("a misspelt option of [X-Fleet] is told of, and taken", async (t) => {
  const { file, unit } = await world(t);
  t.match(await unit("submit", file("a.service", `${text}\n[X-Fleet]\nConflict=b\n`)), {
    code: 0,
    err: /a\.service, line \d+: unknown \[X-Fleet\] option Conflict is ignored; did you mean Conflicts\?\n$/,
  });
});

test("global units", async (t) => {
  const { file, unit } = await world(t);
  const path = file("g.service", `${text}\n[X-Fleet]\nGlobal=true\n`);
  t.match(await unit("start", path), { code: 0, out: "Triggered global unit g.service start\n" });
  t.match(await unit("stop", "g"), { code: 0, out: "Triggered global unit g.service stop\n" });
});

test("stop, unload, destroy", async (t) => {
  const { fleet, unit } = await world(t);
  fleet.add("a.service", "launched", options);
  t.match(await unit("stop", "a"), { code: 0, out: "Unit a.service loaded on h1\n" });
  t.match(await unit("stop", "a"), { code: 0, out: "Unit a.service loaded on h1\n" });
  t.equal(fleet.changes.length, 1, "it was loaded already");
  t.match(await unit("unload", "a"), { code: 0, out: "Unit a.service inactive\n" });
  t.match(await unit("stop", "a"), {
    code: 1,
    err: "agent: Unable to stop unit a.service in state inactive\n",
  });
  t.match(await unit("destroy", "a", "b"), {
    code: 0,
    out: "Destroyed a.service\nUnit b.service does not exist\n",
  });
  t.match(await unit("stop", "a"), { code: 1, err: /unit \S+ not found/ });
});

test("list, cat", async (t) => {
  const { fleet, unit } = await world(t);
  t.equal((await unit("list")).out, "UNIT  DESIRED  CURRENT  MACHINE  ACTIVE  SUB  RESTARTS  EXIT\n");
  for (const name of ["a", "b", "c", "d", "e"]) fleet.add(`${name}.service`, "launched", options);
  fleet.add("z.service", "inactive", options);
  const { out } = await unit("list");
  t.equal(out.split("\n").length, 8, "all pages");
  t.match(out, "a.service  launched  launched  h1       active  running");
  t.match(out, "z.service  inactive  inactive  -        -       -");
  const json = JSON.parse((await unit("list", "-o", "json")).out);
  t.match(json[0], { name: "a.service", desired: "launched", active: "active", load: "loaded" });
  t.equal((await unit("list", "b")).out.split("\n").length, 3);
  t.match(await unit("list", "nope"), { code: 1, err: /unit \S+ not found/ });
  t.equal((await unit("cat", "a")).out, text);
  const machines = await call("machine list", { AGENT_ENDPOINT: fleet.endpoint });
  t.match(machines.out, /0123456789abcdef0123456789abcdef +10\.0\.0\.1 +disk=ssd,zone=b +h1/);
});

test("import takes over what another cluster has, and replaces nothing", async (t) => {
  const { fleet, unit } = await world(t);
  await using there = await FakeFleet.start();
  const other = [{ section: "Service", name: "ExecStart", value: "/bin/true" }];
  there.add("a.service", "launched", options);
  there.add("b.service", "loaded", options);
  there.add("c.service", "launched", options);
  fleet.add("b.service", "inactive", options);
  fleet.add("c.service", "launched", other);
  t.same(await unit("import", there.endpoint), {
    code: 1,
    out: "a.service launched\nb.service already exists\n",
    err: "agent: c.service already exists with different content; destroy it in one of the clusters first\n",
  });
  t.equal(fleet.changes.length, 1);
  t.same(fleet.units.get("a.service")?.desired, "launched");
  fleet.units.clear();
  const asked = ["--inactive", "--user", "me:SECRET", there.endpoint];
  t.match(await unit("import", ...asked), { code: 0, out: /^a\.service inactive\n/ });
  t.ok(fleet.askers.has(`Basic ${btoa("me:SECRET")}`));
  t.same([...there.askers], [undefined], "the password is for this cluster");
  t.same(there.changes, []);
});

test("a mistyped section or peer is handed in with a warning", async (t) => {
  const { file, unit } = await world(t);
  for (const [name, rest, warning] of [
    [
      "a.service",
      "[X-fleet]\nGlobal=true\nLost=stop",
      "line 3: section [X-fleet] is ignored; did you mean [X-Fleet]?",
    ],
    [
      "b.service",
      "[X-Fleet]\nMachineOf=hello",
      "line 4: MachineOf=hello needs a full unit name; did you mean hello.service?",
    ],
    [
      "c@.service",
      "[X-Fleet]\nMachineOf=web@%i.service\nMachineOf=%i.service\nMachineOf=%i\n[X-Other]\nA=b",
      "",
    ],
  ] as const) {
    const path = file(name, `${text}${rest}\n`);
    t.same(await unit("submit", path), {
      code: 0,
      out: `Unit ${name} inactive\n`,
      err: warning && `agent: ${path}, ${warning}\n`,
    });
  }
});

test("restart says that an instance does not follow its replaced template", async (t) => {
  const { fleet, file, unit } = await world(t);
  fleet.add("web@.service", "inactive", options);
  fleet.add("web@1.service", "launched", options);
  const path = file("web@.service", "[Service]\nExecStart=/bin/true\n");
  await unit("submit", "--replace", path);
  t.match(await unit("restart", "--no-block", "web@1"), {
    code: 0,
    err: /keeps its own file.*start --replace web@1/,
  });
  t.same(fleet.units.get("web@1.service")?.options, options);
  await unit("start", "--no-block", "--replace", path.replace("@.service", "@1"));
  t.equal((await unit("restart", "--no-block", "web@1")).err, "");
});
