/** Which image a deploy takes. The rules are those of docs/reference/images.md. */
import { test } from "tap";
import { chooseBuilds, machinesFor } from "../../../../../../src/apps/deploy/services/core/build-choice.ts";
import { chooseImage } from "../../../../../../src/apps/deploy/services/core/image-choice.ts";
import { defaultSpec } from "../../../../../../src/apps/spec/model/spec.ts";
import { servicesWorld } from "../../../../../support/services-world.ts";
import { container } from "../../../replicas/driver/sample.ts";

const pinOf = (letter: string, source = "registry") => ({ digest: `sha256:${letter.repeat(64)}`, source });
const specOf = (image: string, volumes = []) => ({
  ...defaultSpec("web"),
  container: { ...container, image },
  volumes,
});
const versions = {
  none: null,
  pinned: { spec: specOf("docker.io/library/app"), image: pinOf("a") },
  unpinned: { spec: specOf("app") },
  built: { spec: specOf("app"), image: pinOf("a", "pushed") },
  renamed: { spec: specOf("other"), image: pinOf("a") },
};
const lookups = {
  restart: undefined,
  same: { type: "found", pin: pinOf("a") },
  moved: { type: "found", pin: pinOf("b") },
  pushed: { type: "found", pin: pinOf("b", "pushed") },
  local: { type: "hosts", problem: null },
  down: { type: "hosts", problem: "down" },
  known: { type: "known", problem: "down", pin: pinOf("c") },
  missing: { type: "failed", problem: "missing" },
};

test("the pin, whether it alone makes a version, and the warning", async (t) => {
  // The running version, the lookup, and circumstances.
  const cases: Record<string, string | RegExp> = {
    "none moved changed": "b",
    "none local changed": "-",
    "none down changed": /^- down; the version has no digest/,
    "none missing changed": /^error web: missing/,
    "renamed moved changed volume": "b",
    "renamed missing changed": /^error/,
    "renamed down changed": /^- down; the version/,
    "none known changed": /^c down; using sha256:c{12}, which the cluster already has/,
    "none known changed always": /^- down; the version has no digest/,
    "pinned known changed": /^a did not check/,
    "pinned known always": /^error web: down/,
    "unpinned known changed volume": /^- down/,
    "unpinned moved changed volume": /^- each host keeps its own app; deploy with --pull/,
    "built moved changed": /^a app has moved/,
    "built moved always": "b new",
    "pinned restart changed": "a",
    "pinned same always": "a",
    "pinned moved": /^a app has moved to sha256:b{12}; deploy with --pull/,
    "pinned moved changed": "b",
    "pinned moved changed volume": /^a app has moved/,
    "pinned pushed changed volume": "b",
    "pinned moved always volume": "b new",
    "pinned down changed": /^a did not check for a newer image: down/,
    "pinned missing changed": /^a did not check/,
    "pinned down always": /^error web: down/,
    "pinned local changed": "a",
    "pinned local never": "a",
    "pinned local changed never": "-",
    "unpinned moved": "-",
    "unpinned pushed": /^- app has moved/,
    "unpinned moved changed": "b",
    "unpinned moved always": "b new",
    "unpinned missing": /^- did not check/,
    "unpinned missing changed": /^error/,
  };
  for (const [name, expected] of Object.entries(cases)) {
    const [running, lookup, ...words] = name.split(" ");
    const spec = specOf(
      "app",
      words.includes("volume") ? [{ source: "data", target: "/data", readOnly: false }] : [],
    );
    const pull = words.find((word) => word === "always" || word === "never");
    let result: string;
    try {
      const request = { lookup: lookups[lookup], pull, isChanged: words.includes("changed") };
      const { pin, hasMoved, warnings } = chooseImage(spec, versions[running], request);
      result = [pin?.digest.at(-1) ?? "-", ...(hasMoved ? ["new"] : []), ...warnings].join(" ");
    } catch (error) {
      result = `error ${error.message}`;
    }
    t[typeof expected === "string" ? "equal" : "match"](result, expected, name);
  }
});

test("the build of an image that only the hosts have", async (t) => {
  // The running build, those of the hosts from the oldest to the newest (capitals on arm64), and circumstances.
  const cases: Record<string, RegExp> = {
    "- aa changed two": /^a:h0,h1$/,
    "- aB changed two": /^B:h1 a:h0$/,
    "- ab changed two": /^error web: app on h0 differs from the newest build .b on h1/,
    "- ab changed": /^b:h1 app on h0 differs/,
    "- ab changed constrained": /^a:h0$/,
    "- ab always two": /^$/,
    "a  changed": /^a: no host of web reported app/,
    "- aB changed constrained": /^a:h0$/,
    "a aa always": /^a:$/,
    "a ab two": /^a: app on h1 differs from the running build; deploy with --pull/,
    "a bb always": /^b:h0,h1 new$/,
    "a B changed": /^B:h0 a:$/,
  };
  for (const [name, expected] of Object.entries(cases)) {
    const [digest, letters, ...words] = name.split(" ");
    const spec = { ...specOf("app"), replicas: words.includes("two") ? 2 : 1 };
    const running = {
      spec,
      builds: digest === "-" ? undefined : [{ architecture: "amd64", digest, ids: {} }],
    };
    const found = [...letters].map((digest, at) => ({
      machine: `h${at}`,
      host: `h${at}`,
      architecture: digest < "a" ? "arm64" : "amd64",
      digest,
      createdAt: at,
    }));
    const request = {
      lookup: { ...lookups.local, builds: found },
      pull: words.find((word) => word === "always"),
      isChanged: words.includes("changed"),
    };
    let result: string;
    try {
      const {
        builds = [],
        hasMoved,
        warnings,
      } = chooseBuilds(spec, running, request, () => (words.includes("constrained") ? ["h0"] : ["h0", "h1"]));
      result = [
        ...builds.map(({ digest, ids }) => `${digest}:${Object.keys(ids)}`),
        ...(hasMoved ? ["new"] : []),
        ...warnings,
      ].join(" ");
    } catch (error) {
      result = `error ${error.message}`;
    }
    t.match(result, expected, name);
  }
});

test("the builds of drained hosts count only if there is no other host", async (t) => {
  const world = await servicesWorld(t, { h1: {}, h2: {} });
  const version = { version: 1, spec: defaultSpec("web"), network: "overlay" };
  for (const [host, expected] of [
    ["h1", ["h2"]],
    ["h2", ["h1", "h2"]],
  ]) {
    await world.drain(host);
    await world.pass();
    t.strictSame(machinesFor(version, world.cluster()).sort(), expected);
  }
});
