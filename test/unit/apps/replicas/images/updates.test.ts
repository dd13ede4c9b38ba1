/** Lookups, late pins and automatic updates, with the real controller and a fake registry. */
import { test } from "tap";
import { ImageError } from "../../../../../src/apps/replicas/images/core/errors.ts";
import { parseDocument } from "../../../../../src/apps/replicas/images/core/manifest.ts";
import { ImageCache } from "../../../../../src/apps/replicas/images/shell/cache.ts";
import { digestOf } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { HostSettings } from "../../../../../src/apps/replicas/images/shell/host-settings.ts";
import { RegistryClient } from "../../../../../src/apps/replicas/images/shell/registry-client.ts";
import { Resolver } from "../../../../../src/apps/replicas/images/shell/resolver.ts";
import { Updates } from "../../../../../src/apps/replicas/images/shell/updates.ts";
import { parseImage } from "../../../../../src/apps/spec/model/image.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { HandClock } from "../../../../support/hand-clock.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";
import { container } from "../driver/sample.ts";
import { directoryWith, indexOf, json, listen, openStore, sampleImage, serving } from "./mock-registry.ts";

const features = ["overlay", "systemd", "podman", "images", "arch=amd64"];
const image = "registry.test/app:1";
const digest = (letter: string) => `sha256:${letter.repeat(64)}`;
const pinOf = (of: string, more = {}) => ({
  digest: of,
  source: "registry",
  size: 1,
  architectures: [],
  ...more,
});
const volumes = [{ source: "data", target: "/data", readOnly: false }];

async function deployed(t, more = {}, containerMore = {}) {
  const offer = { features: [...features, "volumes"] };
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer } });
  const web = spec("web", "good", { replicas: 2, ...more });
  await world.deploy({ ...web, unit: [], container: { ...container, image, ...containerMore } });
  const hosts = async () =>
    [...world.cluster().table.machines.keys()].map((id) => ({ id, features, isLive: true }));
  const calls: string[] = [];
  const services = {
    cluster: world.cluster(),
    send: async ({ key }, { body }) => calls.push(`${key} ${body.pin.digest.at(-1)}`),
  };
  const update = (host, modules) =>
    new Updates({ clock: new HandClock(), logger: silent, hosts, ...host }, { services, ...modules }).run();
  return { world, hosts, calls, update };
}

test("a late pin never changes what a replica with data runs, or where an image can run", async (t) => {
  for (const [name, more, builds, architectures, expected] of [
    ["mixed builds", {}, "ab", [], ["pinImage a"]],
    ["one build with volumes", { volumes }, "aa", [], ["pinImage a"]],
    ["mixed builds with volumes", { volumes }, "ab", [], []],
    ["emulation", {}, "aa", ["s390x"], []],
    ["32 bits", {}, "aa", ["386"], ["pinImage a"]],
  ] as const) {
    const { calls, update } = await deployed(t, more);
    const left = [...builds];
    await update(
      { peers: { call: async () => [digest(left.shift()!)] } },
      { resolver: { fromRegistry: async ({ reference }) => pinOf(reference, { architectures }) } },
    );
    t.same(calls, expected, name);
  }
});

test("an update needs all layers, and never replaces a pushed image with a registry's", async (t) => {
  const busy = () => Promise.reject(new ImageError("images.busy", "429"));
  for (const [source, complete, expected] of [
    ["registry", async () => {}, ["updateImage b"]],
    ["registry", busy, []],
    ["pushed", async () => {}, []],
  ] as const) {
    const { world, calls, update } = await deployed(t, {}, { autoUpdate: "registry" });
    await world.call("pinImage", "web", 1, pinOf(digest("a"), { source }));
    await world.pass();
    const lookUp = async () => ({ type: "found", pin: pinOf(digest("b")) });
    await update({}, { resolver: { lookUp }, cache: { complete } });
    t.same(calls, expected, source);
  }
});

test("a lookup ignores other platforms, rejects artifacts, and survives the registry", async (t) => {
  const { world, hosts } = await deployed(t);
  const [own, newer, arm] = ["own", "newer", "arm"].map((seed) => sampleImage(seed).manifest);
  const first = indexOf([own, "linux/amd64"]);
  const store = openStore(t);
  await store.add(digestOf(first), [first]);
  await world.call("pinImage", "web", 1, pinOf(digestOf(first)));
  await world.pass();
  const { catalog } = world.cluster();
  const records = { catalog, registry: catalog.registry, sync: async () => {} };
  const host = {
    store,
    hosts,
    records,
    signal: new AbortController().signal,
    peers: { call: async () => null },
  };
  const cache = {
    root: (wanted) => store.document(wanted),
    document: async () => parseDocument(own),
    bytes: async () => json({ config: { Volumes: { "/data/": {}, "/a:b": {} } } }),
  };
  const lookUp = (bytes: Buffer | null) => {
    const resolve = async () =>
      bytes
        ? { digest: digestOf(bytes), bytes }
        : Promise.reject(new ImageError("images.unreachable", "down"));
    return new Resolver(host, { cache, registry: { resolve } }).lookUp(image);
  };
  const [wider, moved] = [own, newer].map((each) => indexOf([each, "linux/x86_64"], [arm, "linux/arm64"]));
  t.match(await lookUp(wider), { type: "found", pin: { digest: digestOf(first) } });
  t.match(await lookUp(moved), { type: "found", pin: { digest: digestOf(moved) } });
  t.same((await lookUp(moved)).volumes, ["/data"]);
  t.match(await lookUp(null), { type: "known", pin: { digest: digestOf(first) } });
  const outcomes = [
    () => Promise.reject(new ImageError("images.unreachable", "down")),
    () => new Promise(() => {}),
    async () => ({ digest: digestOf(moved) }),
  ];
  const resolver = new Resolver(host, { cache, registry: { resolve: () => outcomes.shift()() } });
  for (const [isDryRun, type] of [
    [true, "known"],
    [true, "known"],
    [true, "known"],
    [false, "found"],
  ])
    t.match(
      await resolver.lookUp(image, undefined, isDryRun),
      { type },
      "only a real deploy waits for the registry again",
    );
  const chart = JSON.parse(`${own}`);
  chart.config.mediaType = "application/vnd.cncf.helm.config.v1+json";
  t.match(await lookUp(json(chart)), { type: "failed", problem: /not a container image/ });
});

test("a registry cannot claim another repository's image by its digest", async (t) => {
  const { world } = await deployed(t);
  const secret = sampleImage();
  await world.call("pinImage", "web", 1, pinOf(secret.digest, { source: "pushed" }));
  await world.pass();
  const index = indexOf([secret.manifest, "linux/amd64"]);
  const signed = (request, response) =>
    request.url.includes("sha256")
      ? response.writeHead(200, { "content-type": "prettyjws" }).end("{}")
      : response.end(index);
  const announces = (_, response) =>
    response.writeHead(200, { "docker-content-digest": secret.digest }).end("{}");
  for (const [name, handler, problem] of [
    ["as its tag", announces, /does not match its digest/],
    ["in an index", serving(index), /does not have it/],
    ["as a signed manifest", signed, /does not match its digest/],
    ["unless it has the manifest", serving(index, secret.manifest), null],
  ] as const) {
    const { host: address } = await listen(t, handler);
    const conf = `[[registry]]\nlocation = "${address}"\ninsecure = true`;
    const settings = new HostSettings(directoryWith(t, { "etc/containers/registries.conf": conf }), {});
    const registry = new RegistryClient({ settings, loginFor: async () => null });
    const store = openStore(t);
    for (const bytes of [secret.manifest, secret.config]) await store.add(digestOf(bytes), [bytes]);
    const host = { store, records: world.cluster(), signal: new AbortController().signal };
    const resolver = new Resolver(host, { cache: new ImageCache(host, registry), registry });
    const resolving = resolver.fromRegistry(parseImage(`${address}/app`), ["amd64"]);
    if (problem) await t.rejects(resolving, problem, name);
    else t.match(await resolving, { digest: digestOf(index) }, name);
  }
});
