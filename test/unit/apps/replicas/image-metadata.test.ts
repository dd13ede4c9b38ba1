/** What a deployer's image may contain. */
import { test } from "tap";
import { hasUnsafeFields, minimalManifest } from "../../../../src/apps/images/core/untrusted-manifest.ts";
import { fetchImage } from "../../../../src/apps/replicas/host/image-facts.ts";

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
