/** fleet's API over the real units module on the store's fake: codes and texts of fleet.md 1. */

import { connect } from "node:net";
import { Readable } from "node:stream";
import fastify, { type FastifyInstance } from "fastify";
import { type Test, test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { serveRoutes } from "../../../../src/host/routes/serve-routes.ts";
import { Listings } from "../../../../src/units/api/listings.ts";
import { engineRoutes } from "../../../../src/units/api/peer.ts";
import { answerAsFleet, fleetApi, fleetRouter } from "../../../../src/units/api/plugin.ts";
import { unitRoutes } from "../../../../src/units/api/routes.ts";
import { UnitsModule } from "../../../../src/units/shell/units.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { startUnits } from "../../../support/start-units.ts";
import { rest, VirtualClock } from "../../../support/virtual-clock.ts";
import { changesOf, reportOf } from "../core/build.ts";

interface Front {
  readonly kv: MemoryKv;
  readonly clock: VirtualClock;
  readonly app: FastifyInstance;
  readonly units: UnitsModule;
  /** Status and body (decoded, or undefined if there is none). */
  ask(
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<[number, unknown]>;
}

/** Stores loaded units that are assigned to the machine. */
async function assign(kv: MemoryKv, names: readonly string[], target: string): Promise<void> {
  for (const { key, value } of names.flatMap((name) => changesOf({ name, target, desired: "loaded" }, 0)))
    await kv.put({ key: Buffer.from(key), value: Buffer.from(value!) });
}

async function front(t: Test, { leads = true } = {}): Promise<Front> {
  const kv = new MemoryKv();
  const clock = new VirtualClock();
  const units = await startUnits(
    {
      machineId: "m1",
      incarnation: "1",
      name: "h1",
      primaryIp: "10.0.0.1",
      metadata: {},
      agentTtlMs: 30_000,
    },
    {
      kv,
      driver: null,
      leader: { leader: async () => (leads ? { url: "http://m1", self: true } : null) },
      clock,
      logger: silent,
      http: { request: () => Promise.reject(new Error("no peers here")) },
    },
  );
  const app = fastify({ logger: false, routerOptions: fleetRouter });
  answerAsFleet(app, { version: "1.0.0" });
  await app.register(fleetApi({ version: "1.0.0" }, { units }));
  await app.register(serveRoutes(engineRoutes, { units }));
  await app.register(serveRoutes(unitRoutes, { units }));
  t.teardown(async () => {
    await app.close();
    await units.close();
  });
  await rest();
  const ask: Front["ask"] = async (method, path, body, headers = {}) => {
    const payload = typeof body === "string" ? body : body === undefined ? undefined : JSON.stringify(body);
    const type = payload === undefined ? {} : { "content-type": "application/json" };
    const response = await app.inject({
      method: method as "GET",
      url: path,
      headers: { ...type, ...headers },
      ...(payload === undefined ? {} : { payload }),
    });
    return [response.statusCode, response.body === "" ? undefined : JSON.parse(response.body)];
  };
  return { kv, clock, app, units, ask };
}

const sleep = [{ section: "Service", name: "ExecStart", value: "/bin/sleep 100" }];
const refusal = (code: number, message: string): [number, unknown] => [code, { error: { code, message } }];
const hello = "/fleet/v1/units/hello.service";

test("PUT: every check, in order (fleet.md 1.5)", async (t) => {
  const { ask } = await front(t);
  const unit = (name: string): string => `/fleet/v1/units/${name}`;
  const cases: [path: string, body: unknown, headers: Record<string, string>, expected: [number, unknown]][] =
    [
      [hello, undefined, {}, refusal(415, "expected 1 Content-Type, got 0")],
      [
        hello,
        "x",
        { "content-type": "text/plain" },
        refusal(415, "only acceptable Content-Type is application/json"),
      ],
      [hello, " ", {}, refusal(400, "unable to decode body: EOF")],
      [hello, '{"options": 5}', {}, refusal(400, "unable to decode body: options is not a list")],
      [
        hello,
        { name: "other.service" },
        {},
        refusal(400, 'name in URL "hello.service" differs from unit name in request body "other.service"'),
      ],
      [unit("hello"), { options: sleep }, {}, refusal(400, 'unit name must contain "."')],
      [unit("a%2Fb.service"), { options: sleep }, {}, refusal(400, "invalid character '/' in unit name")],
      [hello, { desiredState: "launched" }, {}, refusal(409, "unit does not exist and options field empty")],
      [unit("a.scope"), { options: sleep }, {}, refusal(400, 'units of type "scope" cannot be run')],
      [
        hello,
        { options: [{ section: "X-Fleet", name: "Lost", value: "never" }] },
        {},
        refusal(400, 'invalid value "never" for Lost: must be run, stop or wait'),
      ],
      [
        hello,
        { options: [{ section: "Service", name: "ExecStart\n", value: "" }] },
        {},
        refusal(400, "unexpected newline encountered while parsing option name"),
      ],
      [hello, { options: sleep, desiredState: "up" }, {}, refusal(400, 'invalid value "up" for JobState')],
      [
        unit("t%40.service"),
        { options: sleep, desiredState: "launched" },
        {},
        refusal(400, 'cannot activate template "t@.service"'),
      ],
      [hello, { NAME: "hello.service", Options: sleep, unknown: 1 }, {}, [201, undefined]],
      [hello, { options: sleep }, {}, refusal(409, "must provide DesiredState to update existing unit")],
      [
        hello,
        '{"desiredState":"launched"} trailing',
        { "content-type": "application/json; charset=utf-8" },
        [204, undefined],
      ],
      [hello, { options: sleep, desiredState: "launched" }, {}, [204, undefined]],
      [hello, { desiredState: "up" }, {}, refusal(400, 'invalid value "up" for JobState')],
      [hello, { options: [...sleep, { section: "Unit", name: "Wants" }] }, {}, [201, undefined]],
    ];
  for (const [path, body, headers, expected] of cases) {
    t.strictSame(await ask("PUT", path, body, headers), expected, `${path} ${JSON.stringify(body)}`);
  }
  t.match(
    await ask("GET", hello),
    [200, { desiredState: "inactive" }],
    "a replacement without a state stops it",
  );
});

test("units: created, read at once, listed, deleted", async (t) => {
  const { ask } = await front(t);
  t.strictSame(await ask("GET", "/fleet/v1/units"), [200, {}]);
  t.strictSame(await ask("GET", hello), refusal(404, "unit does not exist"));
  await ask("PUT", hello, { options: sleep });
  await ask("PUT", "/v1-alpha/units/a%401.service?alt=json", { options: sleep, desiredState: "launched" });
  const shown = { name: "hello.service", options: sleep, desiredState: "inactive", currentState: "inactive" };
  t.strictSame(await ask("GET", hello), [200, shown]);
  const first = { ...shown, name: "a@1.service", desiredState: "launched" };
  t.strictSame(await ask("GET", "/fleet/v1/units"), [200, { units: [first, shown] }]);
  t.strictSame(await ask("DELETE", hello), [204, undefined]);
  t.strictSame(await ask("DELETE", hello), refusal(404, "unit does not exist"));
  t.strictSame(await ask("GET", "/fleet/v1/units"), [200, { units: [first] }]);
});

test("a global unit has neither current state nor machine", async (t) => {
  const { ask } = await front(t);
  const options = [...sleep, { section: "X-Fleet", name: "Global", value: "true" }];
  await ask("PUT", hello, { options, desiredState: "launched" });
  t.strictSame(await ask("GET", hello), [200, { name: "hello.service", options, desiredState: "launched" }]);
});

test("states and machines, as reported", async (t) => {
  const { ask, kv } = await front(t);
  t.strictSame(
    await ask("GET", "/fleet/v1/state/hello.service"),
    [200, {}],
    "never 404: fleetctl would crash",
  );
  t.strictSame(await ask("GET", "/fleet/v1/state"), [200, {}]);
  const unit = {
    name: "hello.service",
    hash: "ab".repeat(20),
    launched: true,
    load: "loaded",
    active: "active",
    sub: "running",
  };
  await ask("PUT", "/fleet/v1/units/other.service", {
    options: [{ section: "Service", name: "ExecStart", value: "/bin/true" }],
    desiredState: "inactive",
  });
  await assign(kv, [unit.name], "m2");
  await rest(10);
  const machine = { id: "m2", name: "h2", primaryIp: "10.0.0.2", metadata: { disk: "ssd" }, draining: false };
  const report = {
    machine,
    incarnation: "1",
    challenged: false,
    revision: kv.store.revision,
    ttlMs: 30_000,
    session: 1,
    sequence: 1,
    since: 0,
    units: [unit],
    gone: [],
  };
  t.strictSame(await ask("POST", "/argosy/v1/machines/m2/report", report), [
    200,
    { confirmed: true, revision: report.revision, deltas: true, machines: 1 },
  ]);
  t.match(await ask("POST", "/argosy/v1/machines/m2/report", { ...report, sequence: 2, revision: 1 }), [
    200,
    { confirmed: false, reason: "behind" },
  ]);
  t.strictSame(
    await ask("POST", "/argosy/v1/machines/m3/report", report),
    refusal(400, "report is malformed or does not match the machine ID in the URL"),
  );
  const state = {
    name: "hello.service",
    hash: unit.hash,
    machineID: "m2",
    systemdLoadState: "loaded",
    systemdActiveState: "active",
    systemdSubState: "running",
  };
  t.strictSame(await ask("GET", "/fleet/v1/state/hello.service"), [200, state]);
  t.strictSame(await ask("GET", "/fleet/v1/state?machineID=m2"), [200, { states: [state] }]);
  t.strictSame(await ask("GET", "/fleet/v1/state?unitName=other.service"), [200, {}]);
  t.strictSame(await ask("GET", "/fleet/v1/machines"), [
    200,
    { machines: [{ id: "m2", primaryIP: "10.0.0.2", metadata: { disk: "ssd" } }] },
  ]);
  t.match(await ask("GET", "/argosy/v1/engine/machines"), [200, { machines: [{ condition: "live" }] }]);
  t.match(await ask("GET", "/argosy/v1/engine/units?names=hello.service,other.service"), [
    200,
    { states: [{ machineId: "m2" }] },
  ]);
  const explained = { reason: "desired state is inactive", machines: [{ id: "m2", name: "h2" }] };
  t.match(await ask("GET", "/argosy/v1/units/other.service/explain"), [200, explained]);
  t.strictSame(await ask("GET", "/argosy/v1/units/no.service/explain"), refusal(404, "unit does not exist"));
});

test("wrong methods and paths", async (t) => {
  const { ask, app } = await front(t);
  const onlyGet = "only GET supported against this resource";
  const item = "only GET, PUT and DELETE supported against this resource";
  const cases: [method: string, path: string, expected: [number, unknown]][] = [
    ["POST", "/fleet/v1/units", refusal(405, onlyGet)],
    ["OPTIONS", "/fleet/v1/units", refusal(405, onlyGet)],
    ["DELETE", "/fleet/v1/state", refusal(405, onlyGet)],
    ["PUT", "/fleet/v1/state/a.service", refusal(405, onlyGet)],
    ["PATCH", hello, refusal(405, item)],
    ["PUT", "/fleet/v1/machines", refusal(405, "only GET and PATCH supported against this resource")],
    ["POST", "/fleet/v1/discovery", refusal(400, "only HTTP GET supported against this resource")],
    ["GET", "/fleet/v1/units/a.service/more", refusal(404, "")],
    ["GET", "/fleet/v1/units/", refusal(404, "")],
    ["GET", "/fleet/v1/state/", refusal(404, "")],
    ["GET", "/fleet/v1/nothing", refusal(404, "")],
    ["GET", "/fleet/v1", refusal(405, "")],
    ["GET", "/v1-alpha", refusal(405, "")],
    ["GET", "/", refusal(405, "")],
    ["GET", "/nothing", refusal(404, "")],
  ];
  for (const [method, path, expected] of cases)
    t.strictSame(await ask(method, path), expected, `${method} ${path}`);
  const head = await app.inject({ method: "HEAD", url: "/fleet/v1/units" });
  t.match(head, { statusCode: 405, headers: { server: "fleetd/1.0.0" } });
  for (const url of ["//fleet/v1/units?alt=json", "/fleet//v1///units?alt=json"]) {
    const moved = await app.inject({ method: "GET", url });
    t.match(moved, { statusCode: 301, headers: { location: "/fleet/v1/units?alt=json" } }, url);
  }
});

test("the description of the API", async (t) => {
  const { app } = await front(t);
  const { headers, body } = await app.inject({ method: "GET", url: "/fleet/v1/discovery" });
  t.equal(headers["content-type"], "application/json");
  t.match(JSON.parse(body), {
    id: "fleet:v1",
    basePath: "/fleet/v1/",
    schemas: {
      Unit: { properties: { machineID: { required: true }, desiredState: { enum: ["inactive"] } } },
    },
    resources: {
      Units: { methods: { Set: { path: "units/{unitName}", parameterOrder: ["unitName"] } } },
      UnitState: { methods: { List: { parameters: { machineID: { location: "query" } } } } },
    },
  });
});

test("PATCH machines: every fault, and what it sets (fleet.md 1.6)", async (t) => {
  const { app, ask, kv } = await front(t);
  const path = "/m2/metadata/disk";
  const value = { value: "ssd" };
  const badOp = refusal(400, "invalid op: expect add, remove, or replace");
  const badPath = refusal(400, "machine metadata path invalid");
  const noValue = refusal(400, "invalid value: add and replace require a value");
  const cases: [body: unknown, expected: [number, unknown]][] = [
    ["", refusal(400, "EOF")],
    [{ op: "add" }, refusal(400, "request body must be a list of operations")],
    [[{ op: "set", path, value }], badOp],
    [[{ path, value }], badOp],
    [[{ op: "add", path: "/m2/disk", value }], badPath],
    [[{ op: "add", path: "/m2/metadata/a b", value }], badPath],
    [[{ op: "remove", path: "/a/b/metadata/c" }], badPath],
    [[{ op: "add", path }], noValue],
    [[{ op: "replace", path, value: { value: "" } }], noValue],
    [
      [
        { op: "add", path, value },
        { op: "add", path: "", value },
      ],
      badPath,
    ],
  ];
  for (const [body, expected] of cases)
    t.strictSame(await ask("PATCH", "/fleet/v1/machines", body), expected, JSON.stringify(body));
  const key = (name: string): string => `/_coreos.com/fleet/machines/m2/metadata/${name}`;
  const stored = async (name: string): Promise<string | undefined> => {
    const { kvs } = await kv.range({ key: Buffer.from(key(name)) });
    return kvs[0] && Buffer.from(kvs[0].value).toString();
  };
  t.equal(await stored("disk"), undefined, "all are judged before the first is done");
  t.strictSame(await ask("PATCH", "/fleet/v1/machines", []), [204, undefined]);
  const changes = [
    { op: "add", path, value: { Value: "hdd" } },
    { op: "replace", path, value: "ssd" },
    { op: "remove", path: "/m2/metadata/zone" },
  ];
  const answer = await app.inject({
    method: "PATCH",
    url: "/fleet/v1/machines",
    headers: { "content-type": "text/plain" },
    payload: JSON.stringify(changes),
  });
  t.match(answer, { statusCode: 204, headers: { "content-type": "application/json" } });
  t.strictSame([await stored("disk"), await stored("zone")], ["ssd", ""]);
});

test("input that would harm whoever takes it", async (t) => {
  const { ask } = await front(t);
  const exec = (value: string) => ({ options: [{ section: "Service", name: "ExecStart", value }] });
  t.strictSame(
    await ask("PUT", hello, exec("/bin/echo a\0b")),
    refusal(400, "unit file contains a NUL character"),
  );
  t.match(await ask("PUT", hello, exec("/bin/true\n[X-Fleet]\nGlobal=true")), [
    400,
    {
      error: { message: /^invalid option "ExecStart" in section \[Service\]: the value contains a newline/ },
    },
  ]);
  const lines = Array.from({ length: 1100 }, () => exec("x".repeat(1000)).options[0]);
  t.strictSame(
    await ask("PUT", hello, { options: lines }),
    refusal(400, "unit file too large (max 1048576 bytes)"),
  );
  t.match(await ask("PUT", hello, exec("x".repeat(10 << 20))), [413, { error: { code: 413 } }]);
  t.strictSame(
    await ask("PUT", hello, exec("x".repeat(2048))),
    refusal(400, "line too long (max 2048 bytes)"),
  );
  t.strictSame(await ask("GET", "/fleet/v1/units"), [200, {}]);
  const long = `${"a".repeat(248)}.service`;
  t.strictSame(await ask("PUT", `/fleet/v1/units/${long}`, exec("/bin/true")), [201, undefined]);
  t.match(await ask("GET", `/fleet/v1/units/${long}`), [200, { name: long }]);
  const launch = (name: string) =>
    ask("PUT", `/fleet/v1/units/${name}`, { ...exec("/bin/true"), desiredState: "launched" });
  t.match(await launch(long.slice(2)), [400, { error: { message: /name exceeds 253 bytes/ } }]);
  t.match(await launch(long.slice(3)), [201]);
  t.strictSame(
    await ask("PUT", `/fleet/v1/units/a${long}`, exec("/bin/true")),
    refusal(400, "unit name exceeds maximum length (256)"),
  );
});

test("who sends too much hears so when all is sent, and may go on", async (t) => {
  const app = fastify({ logger: false });
  await app.register(fleetApi({ version: "1.0.0" }, { units: {} as never }));
  const url = new URL(await app.listen({ port: 0, host: "127.0.0.1" }));
  const socket = connect(Number(url.port), url.hostname);
  t.teardown(async () => {
    socket.destroy();
    await app.close();
  });
  const body = Buffer.alloc(20_000_000, "x");
  const head = "Host: a\r\nContent-Type: application/json\r\n";
  socket.write(`PUT ${hello} HTTP/1.1\r\n${head}Content-Length: ${body.length}\r\n\r\n`);
  await new Promise((sent) => socket.write(body, sent));
  socket.write(`GET /fleet/v1/discovery HTTP/1.1\r\n${head}\r\n`);
  let answers = "";
  for await (const piece of socket) {
    answers += piece;
    if (answers.includes("HTTP/1.1 200")) break;
  }
  t.match(answers, /^HTTP\/1.1 413 .*HTTP\/1.1 200 /s);
});

test("pages of one list, whatever changes meanwhile", async (t) => {
  const listings = new Listings();
  const [one, other] = [{}, {}];
  let items = Array.from({ length: 250 }, (_, i) => i);
  const read = async () => items;
  const page = async (reader: object, token?: string, what = "units"): Promise<readonly number[]> => {
    const found = await listings.page(reader, what, token, read);
    return "items" in found ? found.items : [];
  };
  await page(one);
  items = items.slice(50);
  t.equal((await page(one, "ZAACAA=="))[0], 100, "of the list that was begun");
  t.equal((await page(other, "ZAACAA=="))[0], 150, "nothing was begun: as it is now");
  t.equal((await page(one, "ZAADAA=="))[0], 200);
  t.equal((await page(one, "ZAACAA=="))[0], 150, "the list ended with its last page");
  await page(one);
  t.equal((await page(one, "ZAACAA==", "machines"))[0], 150, "of another list");
  const closed = { destroyed: false };
  await page(closed);
  closed.destroyed = true;
  await page(other);
  items = items.slice(50);
  t.equal((await page(closed, "ZAACAA=="))[0], 200, "nothing is kept for who has gone");
});

test("the states of very many units, for other agents and for clients", async (t) => {
  const { ask, kv } = await front(t);
  await ask("PUT", hello, { options: sleep });
  await rest(10);
  const count = 2_500;
  const units = Array.from({ length: count }, (_, i) => ({
    name: `u${String((i * 7) % count).padStart(4, "0")}.service`,
    hash: "ab".repeat(20),
    launched: true,
    load: "loaded",
    active: "active",
    sub: "running",
  }));
  await assign(
    kv,
    units.map(({ name }) => name),
    "m2",
  );
  await rest(10);
  const machine = { id: "m2", name: "h2", primaryIp: "10.0.0.2", metadata: {}, draining: false };
  const report = {
    machine,
    incarnation: "1",
    challenged: false,
    revision: kv.store.revision,
    ttlMs: 30_000,
    units,
  };
  await ask("POST", "/argosy/v1/machines/m2/report", report);
  type Piece = { list: number; states: { name: string }[]; isLast: boolean };
  const piece = async (query: string): Promise<Piece> =>
    (await ask("GET", `/argosy/v1/engine/states${query}`))[1] as Piece;
  const names: string[] = [];
  for (let query = ""; ; ) {
    const { list, states, isLast } = await piece(query);
    names.push(...states.map(({ name }) => name));
    if (isLast) break;
    query = `?list=${list}&from=${names.length}`;
  }
  t.same(names, units.map(({ name }) => name).sort());
  t.match(await ask("GET", "/argosy/v1/engine/states?list=1&from=0"), [503, {}], "it was read to its end");
  t.match(await ask("GET", "/fleet/v1/state"), [200, { states: { length: 100 }, nextPageToken: "ZAACAA==" }]);
});

test("pages of 100, and bad tokens", async (t) => {
  const { ask } = await front(t);
  const names = Array.from({ length: 150 }, (_, i) => `u${String(i).padStart(3, "0")}.service`);
  await Promise.all(names.map((name) => ask("PUT", `/fleet/v1/units/${name}`, { options: sleep })));
  type Page = { units?: { name: string }[]; nextPageToken?: string };
  const [, first] = (await ask("GET", "/fleet/v1/units")) as [number, Page];
  t.equal(first.nextPageToken, "ZAACAA==");
  const [, second] = (await ask("GET", `/fleet/v1/units?nextPageToken=${first.nextPageToken}`)) as [
    number,
    Page,
  ];
  t.equal(second.nextPageToken, undefined);
  t.strictSame(
    [...first.units!, ...second.units!].map(({ name }) => name),
    names,
  );
  const page = (token: string): Promise<[number, unknown]> =>
    ask("GET", `/fleet/v1/units?nextPageToken=${token}`);
  t.strictSame(await page("ZAADAA=="), [200, {}]);
  t.strictSame(await page("EwBMLg=="), refusal(400, "token limit must be 100"));
  t.strictSame(await page("ZAAAAA=="), refusal(400, "token page must be greater than zero"));
  t.match(await page("%21"), [400, {}]);
  t.strictSame(await page("ZAACAA==&nextPageToken=x"), refusal(400, "too many values for page token"));
});

test("a store that is away, and a leader that is away", async (t) => {
  const away = await front(t);
  away.kv.fail({ code: "kv.no-leader" });
  t.strictSame(await away.ask("GET", hello), refusal(503, "fleet server unable to communicate with etcd"));
  away.kv.fail({ code: "kv.corrupt" });
  t.strictSame(await away.ask("GET", hello), refusal(500, ""));
  away.kv.fail({ code: "kv.no-space" });
  t.match(await away.ask("GET", hello), refusal(500, /the store is full.*agent status/ as never));
  const alone = await front(t, { leads: false });
  // There may be a leader in a moment. Who asks after that is not kept waiting.
  const machines = alone.ask("GET", "/fleet/v1/machines");
  await alone.clock.pass(2_100, 50);
  t.strictSame(await machines, refusal(503, "fleet server unable to communicate with etcd"));
  t.match(await alone.ask("GET", "/argosy/v1/engine/machines"), [503, {}]);
  t.strictSame(
    await alone.ask("GET", "/argosy/v1/engine/units/hello.service/settled?within=1"),
    refusal(503, "the unit engine is not running on this agent"),
    "it asks no further",
  );
  await alone.ask("PUT", hello, { options: sleep });
  t.match(
    await alone.ask("GET", "/fleet/v1/units"),
    [200, { units: [{ currentState: "inactive" }] }],
    "still listed",
  );
});

test("without a quorum a list is refused after five seconds, and nothing waits on", async (t) => {
  const kv = new MemoryKv();
  kv.hold();
  const clock = new VirtualClock();
  const units = new UnitsModule(
    {
      machineId: "m1",
      incarnation: "1",
      name: "h1",
      primaryIp: "",
      metadata: {},
      agentTtlMs: 30_000,
    },
    {
      kv,
      driver: null,
      leader: { leader: async () => null },
      clock,
      logger: silent,
      http: { request: () => Promise.reject(new Error("no peers here")) },
    },
  );
  const app = fastify({ logger: false });
  await app.register(fleetApi({ version: "1.0.0" }, { units }));
  t.teardown(async () => {
    await app.close();
    await units.close();
  });
  await units.start();
  const answer = app.inject({ method: "GET", url: "/fleet/v1/units" });
  await clock.pass(5_500, 500);
  const { statusCode, payload } = await answer;
  t.equal(statusCode, 503);
  t.match(JSON.parse(payload), { error: { message: "fleet server unable to communicate with etcd" } });
});

test("names of the agent's own units are refused", async (t) => {
  const { ask } = await front(t);
  const body = {
    options: [{ section: "Service", name: "ExecStart", value: "/bin/true" }],
    desiredState: "launched",
  };
  t.strictSame(
    await ask("PUT", "/fleet/v1/units/argosy-fence.target", body),
    refusal(400, 'unit names that begin with "argosy-" are reserved'),
  );
});

test("a report far larger than the machine's units need is rejected unread", async (t) => {
  const { app } = await front(t);
  const post = async (text: string, isChunked: boolean): Promise<number> => {
    const json = JSON.stringify(reportOf({ id: "m2", metadata: { text } }));
    const payload = isChunked ? Readable.from([Buffer.from(json)]) : json;
    const headers = { "content-type": "application/json" };
    return (await app.inject({ method: "POST", url: "/argosy/v1/machines/m2/report", headers, payload }))
      .statusCode;
  };
  for (const isChunked of [false, true]) {
    t.equal(await post("x".repeat(2 ** 20), isChunked), 200);
    t.equal(await post("x".repeat(3 * 2 ** 20), isChunked), 413);
  }
});
