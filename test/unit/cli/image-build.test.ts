/** The builds of a deploy, with scripts in the place of podman and Docker. */
import { spawnSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync } from "node:fs";
import { test } from "tap";
import { planBuilds, recipeOf } from "../../../src/cli/deploy/build-plan.ts";
import { buildArgs, buildArguments, ignoredKeys, unsupported } from "../../../src/cli/image/build-flags.ts";
import { missingFeatures, withoutLinkFlags } from "../../../src/cli/image/buildkit.ts";
import { imageReferences } from "../../../src/cli/image/dockerfile.ts";
import { missingPlatformWarning, platformsFor } from "../../../src/cli/image/platform.ts";

const source = new URL("../../../src/cli/image", import.meta.url);
const race = "checking if cached image exists from a previous build: getting top layer info: layer not known";
const plain = { context: ".", args: {}, labels: {}, platforms: [] };

/** `podman` and `docker` are branches of a shell's `case` over the arguments. */
function build(t, { podman = "", docker = "", keys = {} }) {
  const script = (branches, version) => `#!/bin/sh
echo "\${0##*/} $*" >>calls
case "$*" in ${branches} --version) echo "${version}";; "image inspect"*) echo amd64;; esac`;
  const cwd = t.testdir({
    podman: script(podman, "podman version 4.3.1"),
    docker: script(docker, "Docker version 26.1.5, build a"),
    Dockerfile: "FROM fedora:40\nCOPY --from=mine / /",
    "registries.conf":
      'unqualified-search-registries = ["other.test"]\n[[registry]]\nlocation = "mirror.test"',
  });
  for (const program of ["podman", "docker"]) chmodSync(`${cwd}/${program}`, 0o755);
  const code = `import { LocalBuilder } from "${source}/build.ts";
    import { findBuilder } from "${source}/engine.ts";
    using local = new LocalBuilder(await findBuilder(undefined, () => true), { environment: {}, complain: console.error });
    await local.build("app", ${JSON.stringify({ ...plain, context: cwd, ...keys })});`;
  const env = { PATH: `${cwd}:${process.env.PATH}`, CONTAINERS_REGISTRIES_CONF: `${cwd}/registries.conf` };
  const result = spawnSync(process.execPath, ["--input-type=module", "-e", code], {
    cwd,
    env,
    encoding: "utf8",
  });
  return { ...result, calls: readFileSync(`${cwd}/calls`, "utf8") };
}

for (const [name, error, failures, builds, status] of [
  ["a build survives the removal of another image", race, 1, 2, 0],
  ["a damaged cache fails in the end", race, 9, 3, 1],
  ["a failed step is not repeated", "building at STEP 2: exit status 1", 1, 1, 1],
  ["a cache that cannot be written is skipped", "failed pushing cache to r.test/c", 1, 2, 0],
])
  test(name, async (t) => {
    const podman = `build*) echo started | tee -a builds
      [ $(wc -l <builds) -gt ${failures} ] || { echo "Error: ${error}" >&2; exit 125; };;`;
    const result = build(t, { podman, keys: { cacheTo: ["r.test/c"] } });
    t.has(result, { status, stdout: "" });
    t.equal(result.stderr.match(/^started$/gm).length, builds);
    t.match(result.stderr, error, "podman's error is shown");
  });

test("a build whose tag has vanished is repeated, at most twice", async (t) => {
  for (const [losses, expected] of [
    [1, [0, 2]],
    [9, [1, 3]],
  ]) {
    const podman = `build*) echo >>builds;; "image inspect"*) [ $(wc -l <builds) -gt ${losses} ] && echo amd64;;`;
    const { status, calls } = build(t, { podman });
    t.same([status, calls.match(/^podman build .*--tag=/gm).length], expected);
  }
});

test("podman gets full names, the user's mirrors, and secrets outside its arguments", async (t) => {
  const { calls, stderr } = build(t, {
    podman: `build*) cat "$CONTAINERS_REGISTRIES_CONF"; echo $ARGOSY_BUILD_SECRET_0;; *exists*fedora*) exit 1;;`,
    keys: { secrets: [{ id: "a", value: "PRIVATE" }] },
  });
  t.match(calls, "=fedora:40=docker-image://docker.io/library/fedora:40 ");
  t.match(calls, "=mine=docker-image://localhost/mine ");
  t.match(stderr, /\[ "docker.io" \].*mirror.test.*PRIVATE/s);
  t.notMatch(calls, "PRIVATE");
  t.match(calls, /--tag=(\S+) .*untag \1/s);
});

for (const [name, docker, expected] of [
  ["buildx loads its result", "", /docker buildx build --load/],
  ["Docker works without buildx", "buildx*) exit 1;;", /docker build --file/],
  ["docker can be podman", "--version) echo docker version 5.4.2;;", /docker build --load --format=docker/],
  ["a result that is not stored fails", "image*) exit 1;;", /built app but did not store it/],
  ["both errors are shown", "version) echo no daemon >&2; exit 1;;", /podman: no machine; docker: no daemon/],
])
  test(`if podman has no machine, ${name}`, async (t) => {
    const { calls, stderr } = build(t, { podman: "info*) echo no machine >&2; exit 125;;", docker });
    t.match(calls + stderr, expected);
  });

for (const [mount, isCached] of [
  ["type=bind,target=/a", false],
  ["target=/a", false],
  ["target=/a,type=cache", true],
])
  test(`podman's cache with --mount=${mount}`, async (t) => {
    const { calls, status } = build(t, {
      keys: { dockerfileText: `FROM scratch\nRUN --mount=type=secret,id=a --mount=${mount} true` },
    });
    t.same([status, !calls.includes("--no-cache")], [0, isCached]);
  });

test("what a Dockerfile needs of BuildKit", async (t) => {
  const podman = (version) => ({ kind: "podman", version });
  for (const [text, builder, missing] of [
    ["# syntax=docker/dockerfile:1\nRUN --mount=type=cache,target=/a cp --parents a b", podman(403), []],
    ["# syntax=example.test/other\nFROM a", podman(506), ["# syntax="]],
    ["COPY --from=a \\\r\n# note\r\n\r\n --parents a b", podman(504), ["COPY --parents"]],
    ["# COPY --link a b\nRUN echo $((1<<2))", podman(403), []],
    ["RUN <<EOF\ntrue\nEOF", podman(403), ["a here-document"]],
    ["RUN <<EOF\ntrue\nEOF", podman(504), []],
    ["RUN --mount=type=cache,target=/a true", { kind: "classic", version: 2601 }, ["RUN --mount"]],
    ["COPY --link --parents a b", { kind: "buildx", version: 2601 }, []],
  ])
    t.same(missingFeatures(builder, text), missing, text);
  t.equal(
    withoutLinkFlags(podman(403), "copy --chown=1 \\\n --link=true a b\nRUN cp --link a b"),
    "copy --chown=1 \\\n  a b\nRUN cp --link a b",
  );
  t.equal(withoutLinkFlags(podman(506), "COPY --link a b"), undefined);
});

test("a failed build names what podman lacks", async (t) => {
  const failed = (dockerfileText) =>
    build(t, { podman: "build*) exit 125;;", keys: { dockerfileText } }).stderr;
  t.match(failed("FROM scratch\nCOPY --parents a b"), /uses COPY --parents.*--engine docker/);
  t.notMatch(failed("FROM scratch\nCOPY --link a b"), /--engine docker/, "podman got it without the flag");
  const podman = "build*) echo 'Error: COPY only supports the --from flag' >&2; exit 125;;";
  t.match(build(t, { podman }).stderr, /uses an instruction.*--engine docker/);
});

test("the images of a Dockerfile", async (t) => {
  for (const [text, images] of [
    ["\uFEFFfrom --platform=$P \\\r\n# note\r\n a:1 as B\r\nFROM b\r\nFROM scratch", ["a:1"]],
    [`ARG V=1 N="a"\nARG I=$N:$V\nFROM $I\nARG N=b\nFROM \${U:-c}/$N`, ["a:2", "c/a"]],
    [
      "ARG N=a\nFROM scratch\nARG N\nCOPY --from=0 / /\nCOPY --from=$N / /\nRUN --mount=type=bind,from=b,dst=/b c",
      ["a", "b"],
    ],
    ["FROM a:$TARGETARCH\nRUN <<E\nfrom b import c\nE", ["a:$"]],
  ])
    t.same([...imageReferences(text, { V: "2" }).values()], images);
});

test("each engine gets the flags that it has", async (t) => {
  const keys = {
    ...plain,
    cacheFrom: ["type=registry,ref=a/b:c", "type=gha"],
    noCacheStages: ["s"],
    ssh: ["default"],
  };
  const podman = { kind: "podman", version: 403 };
  t.equal(
    buildArguments(podman, keys).join(" "),
    "build --format=docker --no-cache --ssh=default --cache-from=docker.io/a/b",
  );
  t.same(ignoredKeys(podman, keys), ["cache_from"]);
  t.match(buildArguments({ kind: "buildx" }, keys).join(" "), "--cache-from=type=gha --no-cache-filter=s");
  t.match(unsupported({ kind: "classic", version: 2601 }, keys), /build.ssh needs .* buildx/);
  t.equal(unsupported({ kind: "classic", version: 2010 }, keys), undefined);
});

test("the platforms of a build on an arm64 machine", async (t) => {
  const mixed = ["amd64", "arm64"];
  const both = ["linux/amd64", "linux/arm64"];
  for (const [listed, services, cluster, expected] of [
    [[], [[]], ["amd64"], ["linux/amd64"]],
    [[], [[]], mixed, ["linux/arm64"]],
    [[], [[], ["arch=amd64"]], mixed, ["linux/amd64"]],
    [[], [["arch=amd64"], ["arch=arm64"]], mixed, both],
    [both, [[]], mixed, both],
    [both, [[]], [], both],
    [both, [[]], ["amd64"], ["linux/amd64"]],
  ])
    t.same(platformsFor({ image: "app", listed, services }, cluster, "arm64"), expected);
  t.match(missingPlatformWarning("app", ["arm64"], mixed), /amd64 hosts cannot run it/);
  t.equal(missingPlatformWarning("app", mixed, mixed), undefined);
});

test("a service: context is built first, and pushed only if it is deployed", async (t) => {
  const web = { ...plain, contexts: { a: "service:base", b: "service:base" } };
  const specs = [{ name: "web", container: { image: "app" }, dependsOn: [] }];
  const plan = (base) =>
    planBuilds({ specs, sources: new Map([["base", { build: base }]]) }, new Map([["app", web]]), {
      cluster: [],
      own: "amd64",
      dockerfiles: new Map(),
    });
  t.same(
    plan(plain).steps.map(({ name }) => name),
    ["base", "app"],
  );
  t.equal(plan(plain).images.length, 1);
  t.throws(() => plan(web), /form a cycle/);
  t.throws(() => plan(undefined), /not an active service with build/);
});

/** The index of each image's step. */
function stepsOf(builds, dockerfile = "FROM scratch") {
  const specs = Object.keys(builds).map((name) => ({ name, container: { image: name }, dependsOn: [] }));
  const dockerfiles = new Map(Object.values(builds).map((each) => [each, dockerfile]));
  const plan = planBuilds({ specs, sources: new Map() }, new Map(Object.entries(builds)), {
    cluster: ["amd64", "arm64"],
    own: "amd64",
    dockerfiles,
  });
  return plan.images.map(({ steps }) => steps.map((step) => plan.steps.indexOf(step)).join());
}

test("equal builds share a step, and any other input separates them", async (t) => {
  const web = { ...plain, args: { A: "1", B: "2" }, secrets: [{ id: "key", value: "one" }] };
  const worker = { ...web, args: { B: "2", A: "1" }, tags: ["extra"] };
  t.same(stepsOf({ web, other: plain, worker }), ["0", "1", "0"]);
  for (const change of [
    { context: "./other" },
    { dockerfile: "Other" },
    { dockerfileText: "FROM other" },
    { target: "test" },
    { args: { A: "1", B: "3" } },
    { labels: { role: "worker" } },
    { platforms: ["linux/arm64"] },
    { secrets: [{ id: "key", value: "two" }] },
    { contexts: { assets: "/assets" } },
    { ssh: ["default"] },
    { noCache: true },
    { cacheTo: ["r.test/c"] },
  ])
    t.same(stepsOf({ web, worker: { ...web, ...change } }), ["0", "1"], JSON.stringify(change));
  const both = { ...plain, platforms: ["linux/amd64", "linux/arm64"] };
  t.same(stepsOf({ web: both, worker: { ...both } }), ["0,1", "0,1"]);
});

test("an equal build runs again if the deploy has built its base image in between", async (t) => {
  const builds = { web: plain, base: { ...plain, target: "base" }, worker: { ...plain }, job: { ...plain } };
  t.same(stepsOf(builds, "FROM localhost/base:latest"), ["0", "1", "2", "2"]);
});

const noPodman = !existsSync("/usr/bin/podman") && "needs /usr/bin/podman";
test("an engine outside PATH does not count as installed", { skip: noPodman }, async (t) => {
  const cwd = t.testdir({ docker: "#!/bin/sh\necho layers" });
  chmodSync(`${cwd}/docker`, 0o755);
  const code = `import { engineWith } from "${source}/engine.ts"; console.log(await engineWith("app"));`;
  const options = { env: { PATH: cwd }, encoding: "utf8" };
  t.has(spawnSync(process.execPath, ["--input-type=module", "-e", code], options), { stdout: "docker\n" });
});

test("a build argument's value is in the engine's environment, unless the engine would act on it", async (t) => {
  const args = { TOKEN: "a b", EMPTY: "", LD_PRELOAD: "x.so", HTTP_PROXY: "http://u:p@proxy", PATH: "/app" };
  t.same(buildArgs({ args }, { HTTP_PROXY: args.HTTP_PROXY, PATH: "/bin" }), {
    words: ["TOKEN", "EMPTY=", "LD_PRELOAD=x.so", "HTTP_PROXY", "PATH=/app"].map(
      (each) => `--build-arg=${each}`,
    ),
    variables: { TOKEN: "a b", HTTP_PROXY: args.HTTP_PROXY },
  });
});

test("naming the default Dockerfile makes no other build", async (t) => {
  const recipe = (dockerfile?: string): string => recipeOf({ context: "/app", dockerfile });
  t.equal(recipe("/app/Dockerfile"), recipe());
  t.not(recipe("/app/Containerfile"), recipe());
});
