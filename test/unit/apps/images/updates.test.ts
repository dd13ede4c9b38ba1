/** Lookups, late pins and automatic updates, with the real controller and a fake registry. */
import { test } from "tap";
import { ImageError } from "../../../../src/apps/images/core/errors.ts";
import { parseDocument } from "../../../../src/apps/images/core/manifest.ts";
import { digestOf } from "../../../../src/apps/images/shell/content-store.ts";
import { Resolver } from "../../../../src/apps/images/shell/resolver.ts";
import { Updates } from "../../../../src/apps/images/shell/updates.ts";
import { settingFeatures } from "../../../../src/apps/spec/settings.ts";
import { silent } from "../../../../src/base/ports.ts";
import { HandClock } from "../../../support/hand-clock.ts";
import { servicesWorld, spec } from "../../../support/services-world.ts";
import { container } from "../replicas/sample.ts";
import { indexOf, json, openStore, sampleImage } from "./mock-registry.ts";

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
  const offer = { features: [...features, "volumes", ...settingFeatures] };
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer } });
  const web = spec("web", "good", { replicas: 2, ...more });
  await world.deploy({ ...web, unit: [], container: { ...container, image, ...containerMore } });
  const hosts = async () =>
    [...world.cluster().table.machines.keys()].map((id) => ({ id, features, isLive: true }));
  const calls: string[] = [];
  const services = {
    cluster: world.cluster(),
    call: async (name, _, __, pin) => calls.push(`${name} ${pin.digest.at(-1)}`),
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
  const cache = { root: (wanted) => store.document(wanted), document: async () => parseDocument(own) };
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
  t.match(await lookUp(null), { type: "known", pin: { digest: digestOf(first) } });
  const chart = JSON.parse(`${own}`);
  chart.config.mediaType = "application/vnd.cncf.helm.config.v1+json";
  t.match(await lookUp(json(chart)), { type: "failed", problem: /not a container image/ });
});
