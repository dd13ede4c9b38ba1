/** Image names, manifests, podman's settings, and which images are kept or may be fetched. */
import { test } from "tap";
import {
  architecturesOf,
  configuredArchitectures,
  entryFor,
  mediaTypes,
  parseDocument,
} from "../../../../../src/apps/replicas/images/core/manifest.ts";
import {
  isCopiedToServers,
  isKeptStored,
  isKeptUnpacked,
  isShort,
  knownImages,
  knowsAllImages,
  mayFetch,
  wasTried,
} from "../../../../../src/apps/replicas/images/core/records.ts";
import {
  acceptsUnsigned,
  closestScope,
  parseChallenge,
} from "../../../../../src/apps/replicas/images/core/registry-settings.ts";
import { HostSettings } from "../../../../../src/apps/replicas/images/shell/host-settings.ts";
import { Catalog } from "../../../../../src/apps/rollout/controller/core/catalog.ts";
import {
  familiarName,
  imageText,
  loginScope,
  parseImage,
  pushedName,
} from "../../../../../src/apps/spec/model/image.ts";
import { descriptor, directoryWith, indexOf, json } from "./mock-registry.ts";

const digestOf = (letter: string): string => `sha256:${letter.repeat(64)}`;
const a = digestOf("a");

test("the login with the longest path applies", async (t) => {
  const typed = ["https://index.docker.io/v1/", "GHCR.io/", "ghcr.io/v2/", "ghcr.io/team/", "r:5000/v2x"];
  t.same(typed.map(loginScope), ["docker.io", "ghcr.io", "ghcr.io", "ghcr.io/team", "r:5000/v2x"]);
  const scopeOf = (repository) =>
    closestScope(["ghcr.io/team", "ghcr.io"], { registry: "ghcr.io", repository });
  t.same(["team/app", "teams/app"].map(scopeOf), ["ghcr.io/team", "ghcr.io"]);
});

test("names are shown as users type them", async (t) => {
  t.same(["docker.io/library/app", "r__5000/a__1/b:2"].map(familiarName), ["app", "r:5000/a__1/b:2"]);
});

test("names", async (t) => {
  for (const [text, full, pushed] of [
    ["app", "docker.io/library/app:latest", "app:latest"],
    ["localhost/app", "localhost/app:latest", "app:latest"],
    ["docker.io/app:1", "docker.io/library/app:1", "app:1"],
    ["index.docker.io/team/app:V1.0_x", "docker.io/team/app:V1.0_x", "team/app:V1.0_x"],
    ["localhost:5000/app", "localhost:5000/app:latest", "localhost__5000/app:latest"],
    ["Reg.Example/a/b__c/d--e.f", "reg.example/a/b__c/d--e.f:latest", "reg.example/a/b__c/d--e.f:latest"],
    [`app:1@${a}`, `docker.io/library/app@${a}`, `app@${a}`],
  ]) {
    const name = parseImage(text!)!;
    t.same([imageText(name), pushedName(name)], [full, pushed], text);
  }
  const long = [`app:${"1".repeat(129)}`, "a".repeat(201), `${"a-".repeat(100)}!`];
  for (const text of [
    "",
    "App",
    "app:",
    "app:-1",
    "a//b",
    "a/../b",
    "a_.b",
    "app@sha256:ab",
    "app\n",
    ...long,
  ])
    t.equal(parseImage(text), null, JSON.stringify(text));
});

test("invalid manifests", async (t) => {
  const part = { digest: a, size: 1 };
  const valid = { schemaVersion: 2, config: part, layers: [part] };
  t.match(parseDocument(json(valid)), { type: "manifest", mediaType: mediaTypes.manifest });
  for (const [changes, message] of [
    [{ schemaVersion: 1 }, /obsolete schema 1/],
    [{ schemaVersion: "2" }, /not an OCI or Docker manifest/],
    [{ manifests: [] }, /not an OCI or Docker manifest/],
    [{ mediaType: mediaTypes.dockerList }, /unsupported media type/],
    [{ layers: null }, /must have a list/],
    [{ layers: Array(257).fill(part) }, /at most 256 entries/],
    [{ layers: [null] }, /without a SHA-256 digest/],
    [{ config: { ...part, digest: "sha256:../x" } }, /without a SHA-256 digest/],
    ...[-1, 0.5, "1", 2 ** 37].map((size) => [{ config: { ...part, size } }, /size is not between/]),
  ])
    t.throws(() => parseDocument(json({ ...valid, ...changes })), message);
  for (const text of ["", "null", "[]", "<html>", "\xff"])
    t.throws(() => parseDocument(Buffer.from(text, "latin1")), { detail: { code: "images.invalid" } });
});

test("the entry of an index for a host", async (t) => {
  for (const [platforms, architecture, chosen, all] of [
    ["unknown/unknown linux/arm64/v8 linux/amd64", "amd64", 2, "arm64,amd64"],
    ["linux/amd64/v3 linux/amd64 linux/amd64/v2", "amd64", 1, "amd64"],
    ["linux/arm/v7 linux/arm/v6", "arm", 1, "arm"],
    ["linux/amd64 linux/amd64", "amd64", 0, "amd64"],
    ["windows/amd64 linux/arm64", "amd64", -1, "arm64"],
    ["windows/amd64", "amd64", -1, "another operating system"],
    [" linux/amd64", "amd64", 1, ""],
    [" linux/amd64", "arm64", 0, ""],
  ] as const) {
    const entries = platforms.split(" ").map((platform, at) => [json(at), platform]);
    const index = parseDocument(indexOf(...entries));
    const expected = chosen < 0 ? undefined : descriptor(json(chosen)).digest;
    t.same([entryFor(index, architecture)?.digest, `${architecturesOf(index)}`], [expected, all], platforms);
  }
  const configs = [{ os: "linux", architecture: "arm64" }, { os: "windows" }, { architecture: "a b" }, null];
  t.same(configs.map(json).map(configuredArchitectures), [["arm64"], ["another operating system"], [], []]);
});

test("registries.conf", async (t) => {
  const table = (lines: string) => `[[registry]]\n${lines.replaceAll("; ", "\n")}\n`;
  const plain = (lines: string) => table(`location = "r.test"; ${lines}`);
  const mirror = '[[registry.mirror]]; location = "m.test/x/"';
  // The main file and its drop-ins, and where r.test/team/app:1 comes from. `!` marks an insecure registry.
  const cases: [string[], string | RegExp][] = [
    [['unqualified-search-registries = ["m.test"]'], "r.test/team/app"],
    [[`\uFEFF${plain("insecure = true").replaceAll("\n", "\r\n")}`], "r.test/team/app!"],
    [[plain(`${mirror}; insecure = true`)], "m.test/x/team/app! r.test/team/app"],
    [[plain(`mirror-by-digest-only = true; ${mirror}`)], "r.test/team/app"],
    [[plain(`${mirror}; pull-from-mirror = "tag-only"`)], "m.test/x/team/app r.test/team/app"],
    [[table('prefix = "r.test/team"; location = "o.test/y"'), plain("blocked = true")], "o.test/y/app"],
    [[table('prefix = "r.test/te"; blocked = true')], "r.test/team/app"],
    [[plain("blocked = true"), plain("insecure = true")], "r.test/team/app!"],
    [[table(`prefix = "*.test"; ${mirror}`)], "m.test/x/team/app r.test/team/app"],
    [[table('prefix = "*.test"; blocked = true')], /r.test is blocked/],
    [['[registries.insecure]\nregistries = ["r.test"]'], "r.test/team/app!"],
    [['[registries.block]\nregistries = ["r.test"]'], /r.test is blocked/],
    [["[[registry]"], /registries.conf is not valid/],
    [["", '[registry]\nlocation = "r.test"'], /registries.conf.d\/1.conf is not valid/],
    [[plain('[registry.mirror]; location = "m.test"')], /is not valid/],
    [[plain('[[registry.mirror]]; location = "https://m.test"')], /is not valid/],
    [[plain("[[registry.mirror]]")], /is not valid/],
    [[plain('blocked = "false"')], /is not valid/],
  ];
  for (const [texts, expected] of cases) {
    const files = texts.map((text, at) => [
      `etc/containers/registries.conf${at ? `.d/${at}.conf` : ""}`,
      text,
    ]);
    const settings = new HostSettings(directoryWith(t, Object.fromEntries(files)), {});
    const endpoints = settings.endpoints(parseImage("r.test/team/app:1")!);
    const textOf = ({ registry, repository, isInsecure }) =>
      `${registry}/${repository}${isInsecure ? "!" : ""}`;
    if (expected instanceof RegExp) await t.rejects(endpoints, expected, texts.join());
    else t.equal((await endpoints).map(textOf).join(" "), expected);
  }
});

test("challenges and signature policies", async (t) => {
  const bearer = { scheme: "bearer", realm: "https://a.test/token", service: "r.test" };
  for (const [header, expected] of [
    ['Bearer realm="https://a.test/token",service="r.test",scope="repository:a:pull,push"', bearer],
    ['Basic realm="x", bearer service=r.test, Realm="https://a.test/token"', bearer],
    ['BASIC realm="Registry Realm"', { scheme: "basic" }],
    ['Bearer error="invalid_token"', null],
    ["Negotiate", null],
  ])
    t.same(parseChallenge(header), expected, header);
  const [any, signed] = [[{ type: "insecureAcceptAnything" }], [{ type: "signedBy" }]];
  for (const [fallback, docker, expected] of [
    [any, { "r.test/other": signed }, true],
    [any, { "r.test/app:1": signed }, false],
    [any, { "*.test": signed }, false],
    [signed, { "": signed, "r.test": any }, true],
    [[{ type: "reject" }], {}, false],
  ])
    t.equal(
      acceptsUnsigned(parseImage("r.test/app:1")!, { default: fallback, transports: { docker } }),
      expected,
    );
});

/** The service `web`, with one version per word: the letter of its digest, then `:cause`. A capital letter is a pushed image. */
function catalogOf(history: string, stable: number, { tags = {}, ...more } = {}) {
  const versions = history.split(" ").map((word, at) => {
    const [letter, cause = "deploy"] = word.split(":");
    const image = {
      digest: digestOf(letter!.toLowerCase()),
      source: /[A-Z]/.test(letter!) ? "pushed" : "registry",
    };
    const spec = { container: { image: "app" }, volumes: [{ source: "data", target: "/data" }] };
    return { version: at + 1, cause, image, spec };
  });
  const state = {
    ...{ name: "web", versions: versions.map(({ version }) => version), failed: [], target: null },
    ...{ stable: { version: stable }, rollout: { phase: "deployed" }, ...more },
  };
  const records = Object.entries(tags).map(([name, tag]) => [`images/tags/${name}`, { value: json(tag) }]);
  return {
    ...{ registry: { records: new Map(records) }, names: ["web"], states: () => [state], state: () => state },
    namesUnder: Catalog.prototype.namesUnder,
    version: (_name, number) => versions[number - 1],
    goalVersion: () => versions[stable - 1],
  };
}

test("what is kept", async (t) => {
  const tag = { format: 1, digest: digestOf("e"), size: 1, architectures: [] };
  const rolling = { target: { version: 5 }, rollout: { phase: "rolling" }, tags: { "app:1": tag } };
  const images = [...knownImages(catalogOf("a B b c d", 4, rolling)).values()];
  for (const [rule, withSpace, whenShort] of [
    [isKeptUnpacked, "abcd", "cd"],
    [isKeptStored, "abcde", "bcde"],
    [isCopiedToServers, "bce", "be"],
  ] as const) {
    const kept = (short) =>
      images.flatMap((image) => (rule(image, short) ? image.pin.digest.at(-1) : [])).join("");
    t.same([kept(false), kept(true)], [withSpace, whenShort], rule.name);
  }
  t.same(
    [rolling, { tags: { "app:1": { ...tag, format: 2 } } }, { versions: [1, 9] }].map((more) =>
      knowsAllImages(catalogOf("a", 1, more)),
    ),
    [true, false, false],
  );
  const isShortOf = ([free, total]) => isShort({ freeBytes: free * 2 ** 30, totalBytes: total * 2 ** 30 });
  t.same(
    [
      [1, 20],
      [3, 20],
      [9, 1000],
      [11, 1000],
    ].map(isShortOf),
    [true, false, true, false],
  );
});

test("an update skips a digest that runs, failed or was rolled back from", async (t) => {
  for (const [history, stable, failed, expected, why] of [
    ["a", 1, [], false, "new"],
    ["a b", 2, [], true, "runs"],
    ["a b c", 3, [2], true, "failed"],
    ["a b", 1, [], true, "rolled back"],
    ["a b a:restart", 3, [], true, "rolled back, then restarted"],
    ["b a:auto-update", 2, [], false, "the tag moves back"],
    ["a b a:auto-update", 3, [], false, "the tag moves back and forth"],
  ] as const) {
    const catalog = catalogOf(history, stable, { failed });
    t.equal(wasTried(digestOf("b"), catalog.state(), catalog), expected, why);
  }
});

test("a worker may fetch a version that is assigned to it, or whose volume is moving to it", async (t) => {
  const volume = (name, to, state = "running") => ({ owner: "web", name, task: { to, state, phase: state } });
  const catalog = {
    ...catalogOf("a b", 2),
    unitsOf: () => [{ target: "w1", requirements: { replica: { version: 1 } } }],
    allVolumes: () => [volume("data", "w2"), volume("other", "w3"), volume("data", "w4", "failed")],
  };
  const allowed = (machine) =>
    [1, 2].filter((version) => mayFetch(machine, { service: "web", version }, catalog));
  t.same(["w1", "w2", "w3", "w4", "w5"].map(allowed), [[1], [2], [], [], []]);
});
