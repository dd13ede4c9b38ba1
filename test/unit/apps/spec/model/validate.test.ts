/** The validation of a deploy's untrusted JSON. */
import fc from "fast-check";
import { test } from "tap";
import { checkedSecretName } from "../../../../../src/apps/replicas/secrets/core/model.ts";
import { defaultSpec } from "../../../../../src/apps/spec/model/spec.ts";
import { checkedSpecs } from "../../../../../src/apps/spec/model/validate.ts";
import { ServiceError } from "../../../../../src/cluster/records/core/service-error.ts";

const option = (section, name, value) => ({ section, name, value });
const start = option("Service", "ExecStart", "/bin/web");
const web = (more = {}) => ({ name: "web", unit: [start], ...more });
const unit = (section, name, value) => ({ unit: [start, option(section, name, value)] });
const container = (more = {}) => ({ unit: [], container: { image: "localhost/web", ...more } });
const port = { publish: [{ hostPort: 80, port: 8080 }] };
const volume = { volumes: [{ source: "data", target: "/data" }] };
const startFirst = { rollout: { order: "start-first" } };
const job = { mode: "job" };

function errorOf(json: unknown) {
  try {
    checkedSpecs(json);
  } catch (error) {
    if (error instanceof ServiceError) return { message: error.message, ...error.detail };
    throw error;
  }
  return null;
}

test("defaults are filled in, and key order does not matter", async (t) => {
  const expected = JSON.stringify([{ ...defaultSpec("web"), unit: [start] }]);
  t.equal(JSON.stringify(checkedSpecs([web()])), expected);
  const reversed = Object.fromEntries(Object.entries(JSON.parse(expected)[0]).reverse());
  t.equal(JSON.stringify(checkedSpecs([reversed])), expected);
});

test("a published port allows start-first, and localOnly is absent unless it is true", async (t) => {
  const [spec] = checkedSpecs([web({ ...startFirst, publish: [{ ...port.publish[0], localOnly: false }] })]);
  t.strictSame(spec.publish, [{ hostPort: 80, port: 8080, protocol: "tcp" }]);
});

test("every name that a secret can have can be used", async (t) => {
  const name = checkedSecretName("a".repeat(128));
  t.strictSame(checkedSpecs([web({ secrets: [{ name }] })])[0].secrets, [{ name, target: name }]);
  t.match(errorOf([web({ secrets: [{ name: `${name}a` }] })]), { message: /at most 128/ });
});

test("a bad service is rejected at the field that is wrong", async (t) => {
  const cases: [change: object, field: string, message: RegExp][] = [
    ...["Web", "argosy-fence", "a@1", "-a", "a.b", "", "a\n", "a".repeat(64)].map((name) => [
      { name },
      "name",
      /lowercase/,
    ]),
    [{ replica: 3 }, "replica", /not a known field/],
    [JSON.parse('{"__proto__": {}}'), "__proto__", /not a known field/],
    [{ replicas: 10_000 }, "replicas", /0 to 1000/],
    [{ replicas: "3" }, "replicas", /a number/],
    [{ replicas: JSON.parse("[".repeat(50_000) + "]".repeat(50_000)) }, "replicas", /a number/],
    [{ memoryBytes: 256 }, "memoryBytes", /4M/],
    [{ cpuMillis: 0 }, "cpuMillis", /0.01/],
    [{ spread: "a\nb" }, "spread", /metadata key/],
    [{ unit: [] }, "unit", /ExecStart= is missing/],
    [unit("Service", "ExecStart", ""), "unit", /ExecStart= is missing/],
    ...["a\nUser=root", "a\r", "a\\", "a\\ ", "a\0", "a\u2028", "\ud800"].map((value) => [
      unit("Unit", "Description", value),
      "unit.1.value",
      /one line/,
    ]),
    [unit("Unit]\n[Service", "A", "b"), "unit.1.section", /letters/],
    [unit("Unit", "A=b", "c"), "unit.1.name", /letters/],
    [unit("Unit", "Description", "é".repeat(1020)), "unit.1", /under 2048 bytes/],
    [unit("X-Replica", "Service", "db"), "unit.1", /reserved/],
    [unit("X-Deploy", "Replicas", "3"), "unit.1", /reserved/],
    [unit("X-Fleet", "Global", "true"), "unit.1", /Replicas=all/],
    [unit("X-Fleet", "Replaces", "a.service"), "unit.1", /Replaces=/],
    [unit("X-Fleet", "Machine", "a"), "unit.1", /not an option/],
    [unit("X-Fleet", "Lost", "never"), "unit.1", /run, stop or wait/],
    [{ ...unit("X-Fleet", "Lost", "run"), ...volume }, "unit.1", /named volume/],
    [{ ...unit("X-Fleet", "Lost", "stop"), ...job }, "unit.1", /twice/],
    [{ ...unit("Service", "Restart", "always"), ...job }, "unit.1", /Retries=/],
    [
      { ...unit("Service", "Type", "simple"), health: { probe: { type: "notify" } } },
      "unit.1",
      /Type=simple/,
    ],
    [{ container: { image: "localhost/web" } }, "unit.0", /with a container/],
    [container({ image: "--privileged" }), "container.image", /image reference/],
    [container({ image: "a b" }), "container.image", /image reference/],
    [container({ user: "-u" }), "container.user", /USER/],
    [container({ environment: [{ name: "A=B", value: "" }] }), "container.environment.0.name", /variable/],
    [container({ command: ["a\0"] }), "container.command.0", /zero bytes/],
    [container({ command: ["a".repeat(70_000)] }), "", /the limit is 65536/],
    [{ health: { probe: { type: "http", port: 80, path: "/a b" } } }, "health.probe.path", /URL path/],
    [{ health: { probe: { type: "tcp", port: 0 } } }, "health.probe.port", /1 to 65535/],
    [{ health: { probe: { type: "exec", command: [] } } }, "health.probe", /needs a command/],
    [{ volumes: [{ source: "/a/../etc", target: "/a" }] }, "volumes.0.source", /absolute path/],
    [{ volumes: [{ source: "..", target: "/a" }] }, "volumes.0.source", /absolute path/],
    [{ volumes: [{ source: "a", target: "/a:rw" }] }, "volumes.0.target", /absolute path/],
    [{ secrets: [{ name: "a", target: "../b" }] }, "secrets.0.target", /letters/],
    [{ secrets: [{ name: "a" }, { name: "b", target: "a" }] }, "secrets.1", /twice/],
    [{ publish: [...port.publish, ...port.publish] }, "publish.1", /80\/tcp is listed twice/],
    [{ ...port, network: "host" }, "publish.0", /host's network/],
    [{ schedule: "daily" }, "schedule", /Mode=job/],
    [{ retries: 1 }, "retries", /Mode=job/],
    [{ ...job, schedule: "*/5 * * * *" }, "schedule", /calendar expression/],
    [{ ...job, replicas: 2 }, "replicas", /one replica/],
    [{ ...job, ...port }, "publish.0", /job cannot/],
    [{ ...job, health: { probe: { type: "notify" } } }, "health", /job cannot/],
    [
      { ...startFirst, network: "host", publish: [{ hostPort: 80, port: 80 }] },
      "rollout.order",
      /published port/,
    ],
    [{ rollout: { drainForMs: 3_600_001 } }, "rollout.drainForMs", /to 1h/],
    [{ publish: [{ hostPort: 80, port: 80, localOnly: "yes" }] }, "publish.0.localOnly", /true or false/],
    [{ ...startFirst, ...volume }, "rollout.order", /named volume/],
    [{ ...startFirst, ...unit("X-Fleet", "Lost", "stop") }, "rollout.order", /Lost=stop/],
    [{ rollout: { deadlineMs: 10_000 } }, "rollout.deadlineMs", /longer than HealthyFor/],
    [{ dependsOn: ["db"] }, "dependsOn.0", /not part of this deploy/],
    [{ dependsOn: ["web"] }, "dependsOn.0", /cycle: web -> web/],
  ];
  for (const [change, field, message] of cases) {
    const error = errorOf([web(change)]);
    t.match(
      { ...error, isAtField: error?.at?.field === field },
      { code: "services.invalid", message, isAtField: true },
      `${field}: ${message.source}`,
    );
  }
});

test("the services of a deploy are checked together", async (t) => {
  const named = (name, more = {}) => web({ name, ...more });
  const cycle = [
    named("a", { dependsOn: ["b"] }),
    named("b", { dependsOn: ["c"] }),
    named("c", { dependsOn: ["b"] }),
  ];
  t.match(errorOf(cycle), { message: "b -> c -> b", at: { service: "b" } });
  t.match(errorOf([web(), web()]), { message: "defined twice" });
  t.match(errorOf([named("a", port), named("b", port)]), { message: "a also publishes host port 80/tcp" });
  t.equal(
    errorOf([named("a", port), named("b", { publish: [{ hostPort: 80, port: 80, protocol: "udp" }] })]),
    null,
  );
  for (const json of [[], {}, null, Array.from({ length: 101 }, (_, index) => named(`s${index}`))])
    t.match(errorOf(json), { message: "1 to 100 services" });
});

test("any JSON in any field is accepted unchanged by a second pass, or rejected without a crash", async (t) => {
  const field = fc.constantFrom(...Object.keys(defaultSpec("web")));
  const property = fc.property(field, fc.jsonValue(), (key, value) => {
    const json = [web({ [key]: value })];
    return (
      errorOf(json) !== null ||
      JSON.stringify(checkedSpecs(checkedSpecs(json))) === JSON.stringify(checkedSpecs(json))
    );
  });
  t.doesNotThrow(() => fc.assert(property, { seed: 20, numRuns: 1000 }));
});
