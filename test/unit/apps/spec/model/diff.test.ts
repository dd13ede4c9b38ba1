/** The identity of a version, and the diff that a deploy shows. */
import fc from "fast-check";
import { test } from "tap";
import { diffOf, identityOf } from "../../../../../src/apps/spec/model/diff.ts";
import { readSpec } from "../../../../../src/apps/spec/model/spec.ts";

const read = (more = {}) => readSpec({ name: "web", ...more }, "web");
const identity = (spec, secretVersions = {}) => identityOf({ spec, secretVersions });
const box = (more = {}) => ({ container: { image: "box", ...more } });
const before = (command) => ({ section: "Service", name: "ExecStartPre", value: command });
const port = { hostPort: 80, port: 8080 };

function reversed(value) {
  if (Array.isArray(value)) return value.map(reversed);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      .reverse()
      .map(([key, field]) => [key, reversed(field)]),
  );
}

test("identity ignores key order and fields at their default", async (t) => {
  const sparse = {
    ...{ name: "web", ...box(), health: { probe: { type: "http", port: 80 } }, publish: [port] },
    ...{ volumes: [{ source: "data", target: "/data" }], secrets: [{ name: "a" }, { name: "b" }] },
  };
  const full = read(sparse);
  const expected = identity(full, { a: 1, b: 2 });
  t.equal(identity(reversed(full), { b: 2, a: 1 }), expected);
  t.equal(
    identity(sparse, { a: 1, b: 2 }),
    expected,
    "a stored spec that lacks the fields of a later release",
  );
  t.equal(identity(read({ ...sparse, rollout: { drainForMs: 5000 } }), { a: 1, b: 2 }), expected);
  t.not(identity(full, { a: 1, b: 3 }), expected);
  t.not(identity({ ...full, capDrop: ["ALL"] }, { a: 1, b: 2 }), expected, "an unknown field counts");
});

test("the diff shows every change", async (t) => {
  const [a, b] = [before("/a"), before("/b")];
  const cases = [
    [
      { publish: [port] },
      { publish: [{ ...port, localOnly: true }] },
      ["- publish: 80:8080/tcp", "+ publish: 80:8080/tcp local"],
    ],
    [box(), box({ entrypoint: [] }), ["+ container.entrypoint: []"]],
    [box({ command: [] }), box(), ["- container.command: []"]],
    [{ unit: [a] }, { unit: [a, a] }, ["+ [Service] ExecStartPre=/a"]],
    [{ unit: [a, b] }, { unit: [b, a] }, ["+ unit: the order has changed"]],
    [{ memoryBytes: 2 ** 30 }, { memoryBytes: 2 ** 30 + 1 }, ["- memory: 1024M", "+ memory: 1073741825"]],
    [{}, { rollout: { drainForMs: 5000 } }, []],
  ];
  for (const [old, next, lines] of cases) t.strictSame(diffOf(read(old), read(next)), lines);
});

test("the diff is empty exactly if the identity is the same", async (t) => {
  const one = fc.constantFrom;
  const some = (fields, requiredKeys = []) => fc.record(fields, { requiredKeys });
  const list = (item) => fc.array(item, { maxLength: 3 });
  const words = list(one("a", "b"));
  const fields = {
    unit: list(one(before("/a"), before("/b"))),
    container: some(
      {
        ...{ image: one("box"), entrypoint: words, command: words, readOnly: fc.boolean() },
        environment: list(fc.record({ name: one("A", "B"), value: one("", "1") })),
      },
      ["image"],
    ),
    health: some({ probe: one({ type: "notify" }, { type: "tcp", port: 1 }), retries: one(3, 4) }, ["probe"]),
    rollout: some({ order: one("stop-first"), drainForMs: one(0, 5000), healthyForMs: one(0, 1) }),
    memoryBytes: one(2 ** 30, 2 ** 30 + 1),
    volumes: list(fc.record({ source: one("a", "/a"), target: one("/a"), readOnly: fc.boolean() })),
    publish: list(
      fc.record({ hostPort: one(1), port: one(1), protocol: one("tcp", "udp"), localOnly: fc.boolean() }),
    ),
    secrets: list(some({ name: one("a", "b"), target: one("a", "b") }, ["name"])),
    dependsOn: words,
  };
  for (const [field, values] of Object.entries(fields)) {
    const agrees = (first, second) => {
      const [old, next] = [read({ [field]: first }), read({ [field]: second })];
      return (diffOf(old, next).length === 0) === (identity(old) === identity(next));
    };
    t.doesNotThrow(() => fc.assert(fc.property(values, values, agrees), { numRuns: 300 }), field);
  }
});
