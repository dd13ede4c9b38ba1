/** What a deployer's image may contain. */
import { test } from "tap";
import { fetchImage } from "../../../../../src/apps/replicas/driver/host/image-facts.ts";
import {
  hasUnsafeFields,
  minimalManifest,
} from "../../../../../src/apps/replicas/images/core/untrusted-manifest.ts";
import { Puller } from "../../../../../src/apps/replicas/images/host/puller.ts";
import { digestOf } from "../../../../../src/apps/replicas/images/shell/content-store.ts";

async function launch(inspection, { confined = true, image = "app" } = {}) {
  const settings = { service: "web", confined, volumes: [], container: { image, privileged: true } };
  const host = {
    cluster: { registry: { records: new Map() } },
    inspections: { has: () => true, get: async () => JSON.stringify([inspection]) },
  };
  return (await fetchImage({ settings, options: [] }, host, {})).problem ?? "started";
}

test("an image that podman already has is checked at each launch", async (t) => {
  for (const [inspection, expected] of [
    [
      {
        Config: {
          Env: ["A=", "B=*"],
          Labels: { "io.containers.capabilities": "", "io.buildah.version": "1" },
        },
      },
      "started",
    ],
    [
      { Config: { Env: null }, Annotations: { "org.opencontainers.image.url": "", "com.docker.a": "" } },
      "started",
    ],
    [{ Config: { Env: ["TOKEN"] } }, "variable TOKEN"],
    [{ Config: { Env: ["*"] } }, "variable *"],
    [{ Config: { Labels: { PODMAN_SYSTEMD_UNIT: "a" } } }, "label PODMAN_SYSTEMD_UNIT"],
    [{ Annotations: { "run.oci.keep_original_groups": "1" } }, "annotation run.oci"],
    [{ Annotations: { "org.systemd.property.A": "1" } }, "annotation org.systemd"],
  ]) {
    t.match(await launch(inspection), expected);
    t.match(await launch(inspection, { confined: false, image: "localhost/shop.project/app" }), expected);
    t.equal(await launch(inspection, { confined: false }), "started");
  }
});

test("podman gets no annotations or layer URLs, however they are spelled", async (t) => {
  const manifest = (top, layer) => `{"schemaVersion":2,"layers":[{"digest":"d"${layer}}]${top}}`;
  for (const [top, layer, isUnsafe] of [
    [',"annotations":{"org.opencontainers.image.title":"urls"}', "", false],
    [',"Annotations":{"run\\u002eoci.a":""}', "", true],
    [',"annotations":{"run.oci.a":""},"annotations":{}', "", true],
    ["", ',"URLſ" :["http://a.test"]', true],
  ]) {
    const bytes = Buffer.from(manifest(top, layer));
    t.equal(minimalManifest(bytes), manifest("", ""));
    t.equal(hasUnsafeFields(bytes), isUnsafe);
  }
});

test("when podman pulls an index itself, it gets the entry that was checked", async (t) => {
  const documents = new Map();
  const stored = (fields) => {
    const bytes = Buffer.from(JSON.stringify({ schemaVersion: 2, ...fields }));
    documents.set(digestOf(bytes), bytes);
    return { digest: digestOf(bytes), size: bytes.length };
  };
  const entry = (variant, annotations) => ({
    ...stored({ config: stored({}), layers: [], annotations }),
    platform: { architecture: "arm64", variant },
  });
  const checked = entry("", {});
  const { digest } = stored({ manifests: [entry("v8", { "run.oci.a": "1" }), checked] });
  const { signal } = new AbortController();
  const host = {
    signal,
    architecture: "arm64",
    store: { temporaryPath: async () => "" },
    settings: { acceptsUnsigned: async () => false, login: async () => null },
  };
  const cache = { part: async (part) => ({ read: () => [documents.get(part.digest)] }) };
  for (const isUntrusted of [true, false]) {
    const pulled = [];
    const images = {
      has: async () => false,
      tag: async (name) => pulled.includes(name),
      pull: async (words) => void pulled.push(words.at(-1)),
      remove: async () => {},
    };
    const pin = { digest, source: "registry", architectures: ["arm64"] };
    const fetch = { service: "web", version: 1, image: "registry.test/app", pin, isUntrusted, signal };
    t.equal(await new Puller(host, { images, cache }).fetch(fetch), null);
    t.same(pulled, [`registry.test/app@${isUntrusted ? checked.digest : digest}`]);
  }
});
