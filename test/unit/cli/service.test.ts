/** The service commands against scripted responses: the sequences that a real cluster produces only by chance. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { verdictOf } from "../../../src/apps/rollout/controller/core/views/verdict.ts";
import { serviceLimits } from "../../../src/apps/spec/model/spec.ts";
import { agentFront } from "../../../src/cli/agent-front.ts";
import { type Reply, scripted } from "./scripted.ts";

const change = (action: string, version = 2) => ({ name: "web", action, version, diff: [], placement: [] });
const status = (phase: string, more = {}, rollout = {}) => ({
  ...{
    name: "web",
    mode: "service",
    version: 2,
    wanted: 1,
    healthy: 1,
    updated: 1,
    replicas: [{ problem: null }],
    warnings: [],
    waitingFor: [],
    pulls: [],
  },
  rollout: { version: 2, phase, failure: null, ...rollout },
  ...more,
});
const statuses = (...services): Reply => [200, { services, cursor: 1 }];
const unavailable: Reply = [503, { error: { message: "no leader" } }];

test("the verdict on a change", async (t) => {
  const cases = [
    ["update", status("waiting", { version: 1 }), "rolling"],
    ["update", status("ready"), "rolling"],
    ["update", status("rolling-back", { version: 1 }), "rolling"],
    ["update", status("deployed", { healthy: 0 }), "succeeded"],
    ["update", status("rolled-back", { version: 1 }), "failed"],
    ["update", status("paused"), "failed"],
    ["update", status("deployed", { version: 1 }, { version: 1 }), "failed"],
    ["scale", status("deployed", { wanted: 2 }), "converging"],
    ["scale", status("deployed", { wanted: 0 }), "converging"],
    ["scale", status("deployed", { replicas: [{ health: "draining" }] }), "converging"],
    ["update", status("deployed", { replicas: [{ health: "draining" }] }), "succeeded"],
    ["scale", status("rolled-back"), "failed"],
    ["none", status("deployed", { healthy: 0 }), "converging"],
    ["none", status("deployed", { mode: "job", healthy: 0 }), "succeeded"],
    ["none", status("rolled-back", {}, { version: 3 }), "succeeded"],
    ["none", status("rolled-back", { version: 1 }), "failed"],
  ];
  for (const [action, seen, type] of cases)
    t.equal(verdictOf(change(action), seen).type, type, `${action}, ${seen.rollout.phase}`);
});

test("a verdict says whether the old version came back, and why a rollout was replaced", async (t) => {
  const after = (health: string, problem: string | null) =>
    status("rolled-back", { version: 1, replicas: [{ unit: "web@3.service", version: 1, health, problem }] });
  t.match(verdictOf(change("update"), after("stable", null)), {
    reason: /version 1, 1 of 1 replicas healthy$/,
  });
  t.same(verdictOf(change("cancel"), after("stable", null)), { type: "succeeded" });
  for (const action of ["update", "cancel"])
    t.match(verdictOf(change(action), after("unhealthy", "exited")), {
      reason: /but it is down: 0 of 1 replicas healthy; web@3.service: exited$/,
      unit: "web@3.service",
    });
  const replaced = status("rolling", {}, { version: 3, replaced: { version: 2, reason: "it crashed" } });
  t.match(verdictOf(change("update"), replaced), { reason: /version 3 while it was failing: it crashed/ });
  t.match(verdictOf(change("cancel"), replaced), { reason: /rollback was superseded/ });
});

test("a rollout is followed through an outage", async (t) => {
  const agent = await scripted(t, {
    "/services/web/restart": [[200, { changes: [change("update")] }]],
    "/rollouts": [statuses(status("rolling", { updated: 0 })), unavailable, statuses(status("deployed"))],
  });
  t.strictSame(await agent("service restart web"), {
    code: 0,
    out: "web: rolling out version 2\nweb: 1 of 1 replicas healthy, 0 stable on this version\nweb: version 2 is deployed, 1 of 1 replicas healthy\n",
    err: "",
  });
});

test("a rollout prints each warning once, and the status shows how to reach the service", async (t) => {
  const replicas = [{ unit: "web@1.service", health: "draining", problem: null }];
  const more = { warnings: ["early", "h2 is busy"], replicas, address: "241.0.0.1", ports: ["80:8080/tcp"] };
  const deployed = status("deployed", { ...more, runs: [], nextRunAt: null }, { startedAt: 0 });
  const agent = await scripted(t, {
    "/services/web/restart": [[200, { changes: [{ ...change("update"), warnings: ["early"] }] }]],
    "/rollouts": [statuses(status("rolling", more)), statuses(deployed)],
    "/services/web": [[200, deployed]],
  });
  const { out } = await agent("service restart web");
  t.strictSame(out.match(/warning: .*/g), ["warning: early", "warning: h2 is busy"]);
  t.match(out, "is deployed, 1 of 1 replicas healthy, 1 draining\n");
  t.match(
    (await agent("service status web")).out,
    /DNS name: +web.argosy.internal\nVirtual IP: 241.0.0.1\nPorts: +80:8080\/tcp\n.*Warning: +h2 is busy\n.*web@1.service .*draining/s,
  );
});

test("scaling fails at the deadline, and a server's text cannot forge a line", async (t) => {
  const replicas = [{ unit: "web@2.service", health: "unhealthy", problem: "no room\nweb: done" }];
  const agent = await scripted(t, {
    "/services/web/scale": [[200, { changes: [change("scale")] }]],
    "/rollouts": [statuses(status("deployed", { healthy: 0, replicas }))],
    "/services/web/history": [
      [200, { versions: [{ version: 2, spec: { rollout: { deadlineMs: 100, drainForMs: 50 } } }] }],
    ],
  });
  t.match(await agent("service scale web 1"), {
    code: 1,
    out: "web@2.service: no room\\nweb: done\n",
    err: "agent: web: 0 of 1 replicas healthy after 150ms; web@2.service: no room",
  });
  t.match(await agent("service scale web many"), { code: 2 });
  t.match(await agent("service remove .."), { code: 1, err: "not a service name" });
});

test("a failed deploy does not wait for an unchanged service that is down", async (t) => {
  const file = join(t.testdir(), "web.service");
  writeFileSync(file, "[Service]\nExecStart=/bin/web\n");
  const agent = await scripted(t, {
    "/deploys": [[200, { changes: [change("update"), { ...change("none"), name: "db" }] }]],
    "/rollouts": [statuses(status("rolled-back"), status("deployed", { name: "db", healthy: 0 }))],
    "/services/db/history": [[200, { versions: [] }]],
  });
  t.match(await agent(`deploy ${file}`), {
    code: 1,
    err: /web: version 2 failed.*db: 0 of 1 replicas healthy\n/s,
  });
});

test("a server's rejection names the line of the file", async (t) => {
  const file = join(t.testdir(), "web.service");
  writeFileSync(file, "[Service]\nExecStart=/bin/web\n[X-Deploy]\nSecret=key\n");
  const error = { message: "no such secret", at: { service: "web", field: "secrets" } };
  const agent = await scripted(t, { "/deploys": [[400, { error }]] });
  t.strictSame(await agent(`deploy ${file}`), {
    code: 1,
    out: "",
    err: `agent: ${file}, line 4: no such secret\n`,
  });
  t.match(await agent(`deploy ${file} --env-file /dev/zero`), { code: 2, err: "not a regular file" });
});

test("a deploy is sent again without its inputs to a leader that does not know them", async (t) => {
  const file = join(t.testdir(), "compose.yaml");
  writeFileSync(file, "services: {web: {image: web}}");
  const error = { message: "not a known field", at: { service: "deploy", field: "application.inputs" } };
  const agent = await scripted(t, {
    "/deploys": [
      [400, { error }],
      [200, { changes: [] }],
    ],
  });
  t.match(await agent(`deploy ${file} --dry-run`), { code: 0, out: "Dry run" });
});

test("a deploy that lacks an input file is refused before its build", async (t) => {
  const file = join(t.testdir(), "compose.yaml");
  writeFileSync(file, "services: {web: {build: .}}");
  const source = { inputs: [{ name: "production.env", path: "/srv/production.env" }] };
  const agent = await scripted(t, { "/projects/shop": [[200, { source }]] });
  t.match(await agent(`deploy -p shop ${file} --build`), { code: 1, out: /^$/, err: "lacks production.env" });
});

test("drain waits for what can move, and names what stays", async (t) => {
  const [web, db] = [
    { unit: "web@1.service", health: "draining", tiedBy: "no other host is eligible" },
    { unit: "db@1.service", tiedBy: "its volume is on this host" },
  ];
  const replicas: Reply[] = [[200, { replicas: [web, db] }]];
  const global = { name: "all.service", options: [{ section: "X-Fleet", name: "Global", value: "true" }] };
  const agent = await scripted(t, {
    "/machines": [
      [200, { machines: [{ id: "m1" }] }],
      [204, {}],
      [200, { machines: [{ id: "m1" }] }],
      [204, {}],
    ],
    "/units": [[200, { units: [global, { name: "pinned.service", machineID: "m1" }] }]],
    "/state": [[200, { states: [{ name: "all.service", machineID: "m1" }] }]],
    "/units/pinned.service/explain": [[200, { machines: [{ id: "m2", obstacle: "missing metadata" }] }]],
    "/machines/m1/replicas": replicas,
  });
  t.match(await agent("machine drain m1 --wait --timeout 1ms"), {
    code: 1,
    err: "still runs web@1.service after 1ms",
  });
  replicas.push(unavailable, [200, { replicas: [db] }]);
  const { code, out } = await agent("machine drain m1 --wait");
  t.equal(code, 0);
  t.strictSame(out.split("\n").slice(1, -1), [
    "db@1.service stays on m1: its volume is on this host",
    "all.service stays on m1: it is a global unit",
    "pinned.service stays on m1: no other machine is eligible",
    "Machine m1 is drained",
  ]);
});

test("a rename says what happens to the data, and why the old service stops", async (t) => {
  const file = join(t.testdir(), "web.service");
  writeFileSync(file, "[Service]\nExecStart=/bin/web\n");
  const mount = (name: string, outcome: string, host: string | null = "h1") => ({
    volume: `old/${name}`,
    target: `/${name}`,
    slots: [1],
    host,
    outcome,
  });
  const changes = [
    {
      ...change("create"),
      data: [mount("a", "kept"), mount("b", "new", null), mount("c", "unused")],
      warnings: ["b is empty"],
    },
    { ...change("scale"), name: "old", data: [mount("a", "unused")] },
  ];
  const text = `web: new service, version 2
web: kept: old/a at /a on h1
web: new and empty: old/b at /b
web: no longer used, not deleted: old/c at /c on h1
web: warning: b is empty
old: stopping, because another service takes over its data
`;
  for (const [flag, end] of [
    ["", "web: version 2 is deployed, 1 of 1 replicas healthy\n"],
    [" --detach", ""],
    [" --dry-run", "Dry run: nothing was changed.\n"],
  ]) {
    const agent = await scripted(t, {
      "/deploys": [[200, { changes, orphans: ["old"] }]],
      "/rollouts": [statuses(status("deployed"))],
    });
    t.has(await agent(`deploy ${file}${flag}`), { code: 0, out: text + end });
  }
});

test("a rollout is followed with requests that wait for a change", async (t) => {
  const cursors = [];
  const reply = (phase, cursor) => (request, response) => {
    cursors.push(new URL(request.url, "http://agent").searchParams.get("after"));
    response.end(JSON.stringify({ services: [status(phase)], cursor }));
  };
  const agent = await scripted(t, {
    "/services/web/restart": [[200, { changes: [change("update")] }]],
    "/rollouts": [reply("rolling", 7), reply("deployed", 8)],
  });
  t.match(await agent("service restart web"), { code: 0 });
  t.same(cursors, [null, "7"]);
});

test("a rollout is polled while the leader has too many waiting clients", async (t) => {
  const reply = (request, response) => {
    if (request.url.includes("wait=")) return response.writeHead(429).end("{}");
    response.end(JSON.stringify({ services: [status("deployed")], cursor: 1 }));
  };
  const agent = await scripted(t, {
    "/services/web/restart": [[200, { changes: [change("update")] }]],
    "/rollouts": [reply],
  });
  t.match(await agent("service restart web"), { code: 0 });
});

test("more services are followed than one request may name", async (t) => {
  const names = Array.from({ length: serviceLimits.servicesPerDeploy + 1 }, (_, at) => `s${at}`);
  const sizes = [];
  const reply = (request, response) => {
    const named = new URL(request.url, "http://agent").searchParams.get("services").split(",");
    sizes.push(named.length);
    response.end(JSON.stringify({ services: named.map((name) => status("deployed", { name })), cursor: 1 }));
  };
  const agent = await scripted(t, {
    "/services/web/restart": [[200, { changes: names.map((name) => ({ ...change("update"), name })) }]],
    "/rollouts": [reply],
  });
  t.match(await agent("service restart web"), { code: 0 });
  t.same(new Set(sizes), new Set([1, serviceLimits.servicesPerDeploy]));
});

test("the short view of events, and the filter by kind", async (t) => {
  const events = [undefined, "change", "problem"].map((kind) => ({
    time: 0,
    service: "web",
    message: kind ?? "step",
    kind,
  }));
  const agent = await scripted(t, { "/events": [[200, { events, cursor: 1, hasTimeline: true }]] });
  const onTerminal = {
    front: (words, terminal) => agentFront(words, { ...terminal, screen: async () => ({ hasOutput: true }) }),
  };
  const shown = async (flags: string, options = {}) =>
    [...new Set((await agent(`events ${flags}`, options)).out.match(/step|change|problem/g))].join(" ");
  t.equal(await shown(""), "step change problem", "a pipe");
  t.equal(await shown("--short"), "change problem");
  t.equal(await shown("--kind routine,problem"), "step problem");
  t.equal(await shown("", onTerminal), "change problem");
  for (const flags of ["--verbose", "-o json"])
    t.equal(await shown(flags, onTerminal), "step change problem");
  t.match(await agent("events --kind release"), { err: /choose from change, problem/ });
});
