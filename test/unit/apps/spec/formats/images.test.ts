/** The keys that say where an image comes from. */
import { join } from "node:path";
import { test } from "tap";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";
import { directoryWith } from "../../replicas/images/mock-registry.ts";

const compose = (lines: string, after = "") => ({
  "c.yaml": `services:\n  web:\n${lines.replace(/^/gm, "    ")}\n${after}`,
});
const quadlet = (lines: string) => ({ "web.container": `[Container]\nImage=app\n${lines}\n` });

/** The file is in the directory `My Shop`, which the result calls DIR. */
async function read(t, files: Record<string, string>) {
  const [name, text] = Object.entries(files)[0]!;
  const directory = join(directoryWith(t, { [`My Shop/${name}`]: text }), "My Shop");
  const result = await readServiceFiles([join(directory, name)], { environment: { SET: "yes" } }).then(
    ({ specs, sources }) => ({ ...specs[0]!.container, ...sources.get("web") }),
    ({ message }) => ({ error: message }),
  );
  return JSON.parse(JSON.stringify(result).replaceAll(directory, "DIR"));
}

test("each key sets its field", async (t) => {
  const full =
    "context: src, dockerfile: ci/File, target: t, network: host, no_cache: true, pull: true, platforms: [linux/arm64]";
  const built = { context: "DIR/src", dockerfile: "DIR/src/ci/File", target: "t", network: "host" };
  for (const [files, expected] of [
    [compose("build: ."), { image: "localhost/my-shop-web", build: { context: "DIR", noCache: false } }],
    [compose("build: {}", "name: store"), { image: "localhost/store-web", build: { context: "DIR" } }],
    ...["Cafés", "Cafe\u0301s"].map((name) => [
      compose("build: .", `name: ${name}`),
      { image: "localhost/cafes-web" },
    ]),
    [compose("build: ./app\nimage: r.test/app:1"), { image: "r.test/app:1", build: { context: "DIR/app" } }],
    [compose("image: r.test/app:1\nbuild: /srv"), { image: "r.test/app:1", build: { context: "/srv" } }],
    [
      compose(`build: {${full}}`),
      { build: { ...built, noCache: true, pull: true, platforms: ["linux/arm64"] } },
    ],
    [compose("build: .\npull_policy: build"), { alwaysBuilds: true, pull: undefined }],
    [compose("image: app\npull_policy: always"), { pull: "always" }],
    [compose("image: app\npull_policy: never"), { pull: "never" }],
    [compose("image: app\npull_policy: if_not_present"), { pull: undefined }],
    [quadlet("Pull=newer"), { pull: "always" }],
    [quadlet("Pull=never"), { pull: "never" }],
    [quadlet("Pull=always\nPull=missing"), { pull: undefined }],
    [quadlet("AutoUpdate=local"), { autoUpdate: "registry" }],
    [quadlet("AutoUpdate=registry\n[X-Deploy]\nAutoUpdateInterval=5min"), { autoUpdateIntervalMs: 300_000 }],
  ])
    t.has(await read(t, files), { error: undefined, ...expected }, Object.values(files)[0]);
  for (const pairs of ["[A=b=c, N=1.10, E=, SET, UNSET]", '{A: b=c, N: 1.10, E: "", SET: , UNSET: }']) {
    const { build } = await read(t, compose(`build: {args: ${pairs}, labels: ${pairs}}`));
    const given = { A: "b=c", N: "1.10", E: "" };
    t.strictSame(build.args, { ...given, SET: "yes" });
    t.strictSame(build.labels, { ...given, SET: "", UNSET: "" });
  }
});

test("the keys for the builder", async (t) => {
  const secrets =
    "secrets: {f: {file: absent}, e: {environment: SET}, u: {environment: UNSET}, x: {external: true}}";
  for (const [keys, build] of [
    [
      "context: 'https://r.test/a.git#v1', dockerfile: F",
      { context: "https://r.test/a.git#v1", dockerfile: "F" },
    ],
    [
      "secrets: [f, {source: e, target: t, mode: 0400}]",
      {
        secrets: [
          { id: "f", file: "DIR/absent" },
          { id: "t", value: "yes" },
        ],
      },
    ],
    ["ssh: [default, k=key]", { ssh: ["default", "k=DIR/key"] }],
    ["ssh: {default: , k: key}", { ssh: ["default", "k=DIR/key"] }],
    [
      "additional_contexts: [a=b, c=docker-image://d, e=service:f]",
      { contexts: { a: "DIR/b", c: "docker-image://d", e: "service:f" } },
    ],
    [
      "extra_hosts: {a: '[::1]'}, ulimits: {nofile: 9}, shm_size: 1k",
      { extraHosts: ["a:::1"], ulimits: ["nofile=9:9"], shmBytes: 1024 },
    ],
    [
      "dockerfile_inline: FROM $$A, privileged: true",
      { dockerfileText: "FROM $A", entitlements: ["security.insecure"] },
    ],
    ["secrets: [u]", { unsetVariables: ["UNSET"] }],
    ["secrets: [x]", { problem: /line 3.*give x a file or environment/ }],
    [`cache_from: ['\${UNSET:?}']`, { problem: /UNSET/ }],
    [`tags: [${"a,".repeat(257)}]`, { problem: /more than 256 entries/ }],
  ])
    t.match(
      await read(t, compose(`build: {${keys}}`, secrets)),
      { build: { problem: undefined, ...build } },
      keys.slice(0, 60),
    );
});

test("a rejection names the line", async (t) => {
  for (const [files, message] of [
    [compose("build: [.]"), /c.yaml, line 3/],
    [compose("build: {no_cache: maybe}"), /c.yaml, line 3.*maybe/],
    [compose("image: app\npull_policy: hourly"), /c.yaml, line 4.*always.*hourly/],
    [quadlet("Pull=sometimes"), /web.container, line 3.*always.*sometimes/],
    [quadlet("AutoUpdate=yes"), /web.container, line 3.*registry/],
    [quadlet("[X-Deploy]\nAutoUpdateInterval=1h"), /web.container, line 4.*needs AutoUpdate=registry/],
    [quadlet("AutoUpdate=registry\n[X-Deploy]\nAutoUpdateInterval=1s"), /web.container, line 5/],
    [
      { "web.service": "[Service]\nExecStart=/a\n[X-Deploy]\nAutoUpdate=registry" },
      /web.service, line 4.*only a container/,
    ],
  ])
    t.match((await read(t, files)).error, message, Object.values(files)[0]);
});
