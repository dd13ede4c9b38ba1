/** The dashboard's decisions that need no browser. */

import fc from "fast-check";
import { test } from "tap";
import { readSpec } from "../../../../src/apps/spec/model/spec.ts";
import { localTimeText } from "../../../../src/base/duration.ts";
import { binarySizeText } from "../../../../src/base/size-text.ts";
import { keyOfLink, linkToKey } from "../../../../src/ui/cluster.ts";
import { axisTop, pathsOf } from "../../../../src/ui/model/chart.ts";
import { failureOf } from "../../../../src/ui/model/failure.ts";
import { bytesOf, entryOf, keyText, prefixEnd, showValue } from "../../../../src/ui/model/keys.ts";
import { lineDiff } from "../../../../src/ui/model/line-diff.ts";
import { ratesOf, requestCounts } from "../../../../src/ui/model/metrics.ts";
import { withoutPasswords } from "../../../../src/ui/model/passwords.ts";
import { replacedBy, settingChanges, settingLines } from "../../../../src/ui/model/settings.ts";
import { unitState } from "../../../../src/ui/model/states.ts";
import { duration, serverText } from "../../../../src/ui/model/text.ts";
import { tunnelsOf } from "../../../../src/ui/model/tunnels.ts";
import { currentOf } from "../../../../src/ui/model/usage.ts";
import { verdictOf, withEffects } from "../../../../src/ui/model/verdict.ts";

const healthy = {
  cluster: { leader: "1" },
  hosts: [],
  machines: [],
  units: [],
  findings: { problems: [], warnings: [] },
};
const service = {
  name: "web",
  status: "healthy",
  healthy: 3,
  wanted: 3,
  rollout: { version: 2, phase: "deployed", failure: null },
};
const unit = {
  name: "a.service",
  desired: "launched",
  current: "launched",
  machine: "m",
  active: "active",
  sub: "running",
};

const lists = { problems: [], services: [service], routes: [] };

test("the verdict", async (t) => {
  t.same(verdictOf(healthy, lists), { tone: "good", headline: "Everything is healthy" });
  t.match(verdictOf({ ...healthy, cluster: { leader: null } }, lists), { tone: "bad", headline: /unknown/ });
  const problems = [
    {
      id: "route:a.test",
      kind: "route-failing",
      severity: "critical",
      message: "it fails",
      command: "agent route list",
      causedBy: null,
    },
  ];
  const warnings = [{ problem: "no authentication", advice: "see the guide" }];
  t.same(verdictOf({ ...healthy, findings: { problems: [], warnings } }, { ...lists, problems }), {
    tone: "bad",
    headline: "2 problems",
  });
});

test("the verdict is not green above something red, or without its lists", async (t) => {
  for (const [status, changes, tone] of [
    [{ hosts: [{ name: "h2", role: "server", state: "down", machineId: "m" }] }, {}, "bad"],
    [{ units: [{ ...unit, active: "failed" }] }, {}, "bad"],
    [{ units: [{ ...unit, name: "web@1.service", active: "failed" }] }, {}, "good"],
    [{}, { services: [{ ...service, status: "degraded" }] }, "warn"],
    [{}, { services: [{ ...service, status: "deploying" }] }, "busy"],
    [{}, { routes: [{ state: "down", problem: "no replica is healthy" }] }, "bad"],
    [{}, { routes: [{ state: "down", problem: null }] }, "good"],
    ...Object.keys(lists).map((name) => [{}, { [name]: undefined }, "warn"]),
  ])
    t.equal(
      verdictOf({ ...healthy, ...status }, { ...lists, ...changes }).tone,
      tone,
      JSON.stringify([status, changes]),
    );
});

test("a unit has one status", async (t) => {
  const cases = [
    [{}, "running"],
    [{ active: "failed" }, "failed"],
    [{ active: "failed", desired: "loaded" }, "stopped"],
    [{ desired: "loaded" }, "stopping"],
    [{ desired: "inactive", active: "" }, "stopped"],
    [{ active: "", machine: "" }, "not placed"],
    [{ active: "" }, "unknown"],
    [{ active: "activating", sub: "auto-restart" }, "restarting"],
    [{ active: "inactive" }, "exited"],
    [{ active: "inactive", current: "loaded" }, "starting"],
  ];
  for (const [change, label] of cases) t.equal(unitState({ ...unit, ...change }).label, label);
});

test("keys are bytes", async (t) => {
  t.same(["", "a", "a\xff", "\xff"].map(prefixEnd), ["\0", "b", "b", "\0"]);
  t.same([bytesOf("\u00e4\n"), "\xff\0"].map(keyText), ["\u00e4\\n", "\\xff\\u0000"]);
  t.same(
    [
      ["", "/a/b"],
      ["", "/a"],
      ["/a/", "/a/"],
      ["/a/", "/a//b"],
    ].map(([prefix, key]) => Object.values(entryOf(prefix, key))),
    [
      ["/a/", true],
      ["/a", false],
      ["/a/", false],
      ["/a//", true],
    ],
  );
  fc.assert(
    fc.property(
      fc.string({ unit: "binary", minLength: 1 }),
      (text) => keyOfLink(linkToKey(bytesOf(text))) === bytesOf(text),
    ),
  );
  for (const typed of ["#/keys//caf\u00e9", "#/keys/%2Fcaf%C3%A9"])
    t.equal(keyOfLink(typed), bytesOf("/caf\u00e9"));
  t.equal(keyOfLink(linkToKey("\xff%")), "\xff%");
});

test("a value is editable only if saving it unchanged would store the same bytes", async (t) => {
  const anyBytes = fc.oneof(
    fc.string({ unit: "binary" }).map(bytesOf),
    fc.uint8Array().map((bytes) => String.fromCharCode(...bytes)),
  );
  fc.assert(
    fc.property(
      anyBytes,
      (value) => showValue("k", value).note !== null || bytesOf(showValue("k", value).text) === value,
    ),
  );
  t.equal(showValue("k", bytesOf("\ufeffa\tb\n")).note, null);
  t.match(showValue("k", "a\r\nb").note, "control characters");
  t.match(showValue("k", `a${bytesOf("\u00e4").repeat(40_000)}`).note, "first 64 KiB");
  t.equal(showValue("/_argosy/secrets/values/a/1", "secret").text, "");
  t.equal(
    showValue("/net/config", '{"Backend":{"PSK": "c2VjcmV0"}}').text,
    '{"Backend":{"PSK": "(hidden)"}}',
  );
  t.same(showValue("/app/config", '{"psk":"a"}'), { text: '{"psk":"a"}', note: null });
});

test("a diff", async (t) => {
  t.same(lineDiff("0\n1\n2\na\nb\nc\n3", "0\n1\n2\nb\nd\n3"), [
    "  1",
    "  2",
    "- a",
    "  b",
    "- c",
    "+ d",
    "  3",
  ]);
  const text = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 1 });
  const marked = (lines: string[], mark: string) => lines.filter((line) => line[0] === mark).length;
  fc.assert(
    fc.property(text, text, (old, next) => {
      const lines = lineDiff(old.join("\n"), next.join("\n"));
      return marked(lines, "+") - marked(lines, "-") === next.length - old.length;
    }),
  );
  t.equal(lineDiff("a\n".repeat(30_000), "b\n".repeat(30_000)).length, 201);
});

test("figures from the metrics", async (t) => {
  const scrape = (puts: number) =>
    `# HELP x\ngrpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_type="unary"} ${puts}\n`;
  t.same(
    ratesOf(
      [10, 30, 5].map((puts, at) => requestCounts(scrape(puts), 2000 * at)),
      "writes",
    ),
    [10, 0],
  );
  const metrics =
    'argosy_network_peer_up{subnet="a"} 1\nargosy_network_peer_loss_ratio{subnet="a"} 0.25\nargosy_network_peer_up{subnet="b"} 0';
  const tunnels = tunnelsOf(
    ["a", "b", "c"].map((subnet) => ({ subnet })),
    new Map(),
    metrics,
    [],
  );
  t.same(
    tunnels.map(({ state }) => state.label),
    ["losing packets", "unreachable", "not measured"],
  );
  t.same([0, 59_000, 3_661_000].map(duration), ["0s", "59s", "1h 1m"]);
  t.same([0, 1536].map(binarySizeText), ["0 B", "1.5 KiB"]);
});

test("a problem keeps the server's advice, and appears below its cause", async (t) => {
  const problem = (id: string, causedBy: string | null) => ({
    id,
    causedBy,
    message: `${id} is down`,
    advice: `run fix ${id}`,
    command: `fix ${id}`,
  });
  t.match(withEffects([problem("h9", null), problem("web", "h9"), problem("db", "ended")]), [
    { message: "h9 is down", advice: "run `fix h9`", effects: [{ advice: "run `fix web`" }] },
    { message: "db is down" },
  ]);
});

test("the server's times are shown in the local time zone", async (t) => {
  const utc = "2026-03-01T13:28:00Z";
  t.equal(
    serverText(`since ${utc}, not 2026-13-45T00:00:00Z`),
    `since ${localTimeText(Date.parse(utc))}, not 2026-13-45T00:00:00Z`,
  );
});

test("the failure of a service", async (t) => {
  const replica = { unit: "web@2.service", health: "unhealthy", problem: "exited", host: "h1" };
  const undone = { version: 2, phase: "rolled-back", failure: { reason: "too slow", unit: "web@1.service" } };
  const run = { unit: "web@3.service", state: "failed", problem: "status 1" };
  for (const [changes, expected] of [
    [{}, null],
    [{ status: "deploying", replicas: [{ ...replica, health: "starting" }] }, null],
    [{ rollout: undone }, "too slow web@1.service"],
    [{ rollout: undone, replicas: [replica] }, "exited web@2.service"],
    [{ status: "down", replicas: [{ ...replica, health: "pending", host: null }] }, "exited null"],
    [{ status: "last run failed", runs: [{ state: "running" }, run] }, "status 1 web@3.service"],
  ] as const) {
    const failure = failureOf({ ...service, replicas: [], runs: [], ...changes });
    t.equal(failure && `${failure.cause} ${failure.unit}`, expected);
  }
});

test("a viewer sees that a variable changed, but not its values", async (t) => {
  const version = (value: string) => ({
    compose: true,
    spec: readSpec({ name: "web", container: { image: "app", environment: [{ name: "A", value }] } }, "web"),
  });
  const changes = (shown) => settingChanges(version("old"), version("new\nline"), shown).slice(-2);
  t.same(changes("values"), ["-     - A=old", '+     - "A=new\\nline"']);
  t.same(changes("names"), ['-     - "A=(hidden)"', '+     - "A=(hidden)"']);
  t.same(settingChanges(version("a"), version("a"), "values"), []);
});

test("values that look like passwords are masked, and others are not", async (t) => {
  const variables = `DB_PASSWORD=s3 MYSQL_PWD=s3 APP_KEY=s3 JWT_SECRET=s3 apiToken=s3 DATABASE_URL=postgres://shop:s3@db/shop
    JDBC=jdbc:x://db?user=a&password=s3&ssl=1 POSTGRES_PASSWORD_FILE=/x/open KEYCLOAK_HOST=open AUTHOR=open USE_AUTH=true`;
  const environment = variables
    .split(/\s+/)
    .map((each) => each.split(/=(.*)/))
    .map(([name, value]) => ({ name, value }));
  const command = [
    "redis",
    "--requirepass",
    "s3",
    "--token=s3 s3",
    "--port",
    "open",
    "sh -c 'x --password s3 && y'",
  ];
  const unit = [
    { section: "Service", name: "Environment", value: '"A_SECRET=s3 s3" B=open C_TOKEN="s3 s3"' },
  ];
  for (const [given, open] of [
    [{ container: { image: "app", environment, command } }, 4],
    [{ unit: [...unit, { section: "Service", name: "ExecStart", value: "/bin/x" }] }, 1],
  ]) {
    const version = { spec: readSpec({ name: "web", ...given }, "web") };
    const text = settingLines(version, "values").join("\n");
    t.same([text.match(/s3/g), text.match(/open/g).length], [null, open], text);
    t.match(settingLines(version, "passwords").join(), "s3");
  }
});

test("a version is compared with the one that it replaced", async (t) => {
  const versions = [
    { version: 5, replaces: 1 },
    { version: 4 },
    { version: 3, outcome: "failed" },
    { version: 2 },
    { version: 1 },
  ];
  t.same(
    versions.map((each) => replacedBy(each, versions)?.version),
    [1, 2, 2, 1, undefined],
  );
});

test("a chart has a round axis, and gaps where values are missing", async (t) => {
  t.same(
    [axisTop([null], 100), axisTop([130], 1), axisTop([501], 1), axisTop([3000], 1, true)],
    [100, 200, 1000, 4096],
  );
  t.equal(pathsOf([0, 10, null, 5, null], 10).line, "M0.00 100.00L25.00 0.00h0M75.00 50.00h0");
  t.same(pathsOf([], 1), { line: "", area: "" });
});

test("current usage", async (t) => {
  const hosts = ["a", "b"].map((machineId) => ({ machineId, cpuMillis: 500, cpuLimitMillis: 2000 }));
  const services = [
    { name: "web.shop", project: "shop", cpuMillis: 100, cpuLimitMillis: 250, requestsPerSecond: 7 },
    { name: "db.shop", project: "shop", cpuMillis: 20, cpuLimitMillis: null, requestsPerSecond: null },
  ];
  for (const [subject, expected] of [
    [{}, [1000, 4000, 7]],
    [{ host: "b" }, [500, 2000, null]],
    [{ project: "shop" }, [120, null, 7]],
    [{ service: "web.shop" }, [100, 250, 7]],
    [{ service: "gone" }, [null, null, null]],
  ]) {
    const { cpuMillis, cpuLimitMillis, requestsPerSecond } = currentOf({ hosts, services }, subject);
    t.strictSame([cpuMillis, cpuLimitMillis, requestsPerSecond], expected);
  }
});

test("a password is masked whole, wherever people put it", async (t) => {
  const spec = (more) => ({ unit: [], container: { environment: [], ...more } });
  const forms = {
    variable: (text) =>
      spec({ environment: [{ name: text.split("=")[0], value: text.replace(/^\w+=/, "") }] }),
    unit: (value) => ({ unit: [{ name: "Environment", value }] }),
    shell: (text) => spec({ command: ["sh", "-c", text] }),
    words: (text) => spec({ command: text.split(" ") }),
  };
  const commands = [
    "redis-cli -h open -a s3 open",
    "mysqladmin open -ps3",
    "curl -f -u open:s3 open",
    "mkdir -p open -a open",
  ];
  const cases = {
    variable: [
      "URL=postgres://open:s3/s3@open/open",
      "URL=http://open:80/open@open",
      "URL=https://s3s3s3s3s3s3s3s3s3s3s3@open",
      "DB_PASSWORD=$s3",
      "DB=Server=open;Pwd=s3",
      "DB=open:s3@tcp(open)/open",
      'CONFIG={"password": "s3 s3", "user": "open"}',
      "AUTHORIZATION=Bearer s3",
      "APP_KEYS=s3,s3",
    ],
    unit: ["PASSWORD=s3&s3;s3 B=open", 'PASSWORD=s3\\ s3\\"s3 B=open', '"PASSWORD=no s3" B=open'],
    shell: [...commands, "redis-cli -a $open", "x --password $open"],
    words: commands,
  };
  for (const [form, texts] of Object.entries(cases))
    for (const text of texts)
      t.same(
        JSON.stringify(withoutPasswords(forms[form](text))).match(/s3|open/g),
        text.match(/open/g),
        `${form}: ${text}`,
      );
});
