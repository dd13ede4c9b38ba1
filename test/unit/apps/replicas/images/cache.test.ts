/** Downloads into a server's store, from mock registries and peers that fail in the middle. */
import { get } from "node:http";
import { test } from "tap";
import { diskFull, ImageError } from "../../../../../src/apps/replicas/images/core/errors.ts";
import { ImageCache } from "../../../../../src/apps/replicas/images/shell/cache.ts";
import { digestOf, readDocument } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { HostSettings } from "../../../../../src/apps/replicas/images/shell/host-settings.ts";
import { RegistryClient } from "../../../../../src/apps/replicas/images/shell/registry-client.ts";
import { bodyOf, rangeHeader } from "../../../../../src/apps/replicas/images/shell/transfer.ts";
import { parseImage } from "../../../../../src/apps/spec/model/image.ts";
import { until } from "../../../../support/until.ts";
import {
  descriptor,
  directoryWith,
  type Handler,
  indexOf,
  inTurn,
  listen,
  openStore,
  partialFiles,
  sampleImage,
  serving,
  status,
} from "./mock-registry.ts";

const { layer, config, manifest, digest } = sampleImage();
const good = serving(manifest, config, layer);
const wrong = Buffer.alloc(layer.length, "wrong");
const half = layer.length / 2;
const never = new AbortController().signal;
const sends =
  (bytes: Buffer): Handler =>
  (_, response) =>
    response.end(bytes);

/** Each of `peers` is a server that claims to have everything. */
async function serverOf(
  t,
  handler: Handler,
  { peers = [] as Handler[], peerSilenceMs = 240_000, silenceMs = 240_000 } = {},
) {
  const registry = await listen(t, handler);
  const others = await Promise.all(peers.map((each) => listen(t, each)));
  const conf = `[[registry]]\nlocation = "${registry.host}"\ninsecure = true`;
  const settings = new HostSettings(directoryWith(t, { "etc/containers/registries.conf": conf }), {});
  const store = openStore(t);
  const storedContent =
    ({ id }, wanted) =>
    (offset, signal) =>
      new Promise((resolve, reject) => {
        const options = { signal, agent: false, headers: rangeHeader(offset) };
        get(`http://${id}/${wanted}`, options, (body) => resolve(bodyOf(body, id, peerSilenceMs))).on(
          "error",
          () => reject(new ImageError("images.unreachable", "down")),
        );
      });
  const image = { digest, source: "registry" };
  const spec = { container: { image: `${registry.host}/app` } };
  const catalog = {
    version: (service) => (service === "web" ? { image, spec } : undefined),
    unitsOf: () => [{ target: "w1", requirements: { replica: { version: 1 } } }],
    state: () => undefined,
  };
  const host = {
    ...{ store, signal: never, machineId: "h1", records: { catalog }, leader: async () => null },
    hosts: async () => others.map(({ host: id }) => ({ id, isLive: true, isServer: true })),
    peers: { stored: async (_, digests) => digests, storedContent },
  };
  const cache = new ImageCache(host, new RegistryClient({ settings, loginFor: async () => null, silenceMs }));
  const origin = { name: parseImage(spec.container.image) };
  const read = (signal = never) => cache.content(descriptor(layer), origin, digest).read(0, signal);
  return { cache, store, origin, read, requests: registry.requests };
}

/** Reads the layer. `dies` sends bytes, and drops the connection once the reader has received what it can of them. */
function reader() {
  const chunks: Buffer[] = [];
  const received = () => Buffer.concat(chunks);
  const dies = (bytes: Buffer, next: Handler = ({ socket }) => socket.destroy()): Handler =>
    inTurn(async (_, response) => {
      response.write(bytes);
      await until(() => received().length >= Math.min(bytes.length, layer.length - 1));
      response.destroy();
    }, next);
  const readAll = async (source: AsyncIterable<Buffer>) => {
    for await (const chunk of source) chunks.push(Buffer.from(chunk));
    return received();
  };
  return { dies, readAll, received };
}

test("an image is downloaded once, for the wanted architectures only", async (t) => {
  const arm = sampleImage("arm");
  const index = indexOf([arm.manifest, "linux/arm64"], [manifest, "linux/amd64"]);
  const { cache, store, origin, read, requests } = await serverOf(t, serving(index, manifest, config, layer));
  const complete = () => cache.complete(digestOf(index), origin, ["amd64"]);
  const [first, second] = await Promise.all([
    readDocument(read()),
    readDocument(read()),
    complete(),
    complete(),
  ]);
  t.ok(first.equals(layer) && second.equals(layer));
  await complete();
  const paths = [index, manifest].map((bytes) => `manifests/${digestOf(bytes)}`);
  paths.push(...[config, layer].map((bytes) => `blobs/${digestOf(bytes)}`));
  t.same(requests.map(({ url }) => url!.replace("/v2/app/", "")).sort(), paths.sort());
  t.match(await store.survey(digestOf(index)), { isComplete: true, digests: { length: 4 } });
});

test("a failed download says why, withholds the last byte, and leaves no file", async (t) => {
  const later = { "retry-after": "60" };
  const failWrite = (store) => {
    const open = store.writer.bind(store);
    const error = Object.assign(new Error("no space"), { code: "ENOSPC", syscall: "write" });
    store.writer = async () => {
      const writer = await open();
      writer.file.write = () => Promise.reject(error);
      return writer;
    };
  };
  const cases = {
    "wrong digest": [() => sends(wrong), "corrupt", /does not match its digest/],
    "too long": [() => sends(Buffer.concat([layer, layer])), "corrupt", /does not match its digest/],
    truncated: [() => sends(layer.subarray(0, half)), "corrupt", /truncated: it has 150000 of 300000 bytes/],
    dropped: [
      ({ dies }) =>
        dies(layer.subarray(0, half), (_, response) => response.write("l", () => response.destroy())),
      "unreachable",
      /ended in the middle/,
    ],
    "wrong range": [() => status(206, { "content-range": "bytes 7-8/9" }), "corrupt", /does not match/],
    stalled: [() => (_, response) => response.write("l"), "stalled", /download from 127.* stalled/],
    404: [() => status(404), "missing", /does not have it/],
    429: [() => status(429, later), "busy", /rate limit/],
    503: [() => status(503, later), "busy", /status 503/],
    "disk fills": [() => good, "disk", /disk of h1 is full; free some space/, failWrite],
    "disk is short": [
      () => good,
      "disk",
      /disk of h1 is full/,
      (store) => Object.assign(store, { assertSpace: () => Promise.reject(diskFull("h1")) }),
    ],
  };
  for (const [name, [handler, code, message, prepare]] of Object.entries(cases)) {
    const client = reader();
    const { store, read } = await serverOf(t, handler(client), name === "stalled" ? { silenceMs: 50 } : {});
    prepare?.(store);
    await t.rejects(client.readAll(read()), { detail: { code: `images.${code}` }, message }, name);
    t.ok(client.received().length < layer.length);
    t.same([await store.sizeOf(digestOf(layer)), partialFiles(store)], [null, []]);
  }
});

test("a download continues from the next source", async (t) => {
  const [start, wrongStart] = [layer.subarray(0, half), wrong.subarray(0, half)];
  const resumed = `bytes=${half}-`;
  // The peer, the registry, the ranges that the registry is asked for, and whether the first reader got the right bytes.
  const cases = {
    "the peer dies": [(dies) => dies(start), () => good, [resumed], true],
    "the registry ignores the range": [(dies) => dies(start), () => sends(layer), [resumed], true],
    "the peer dies after the last byte": [(dies) => dies(layer), () => good, [], true],
    "the peer's file is truncated": [() => sends(start), () => good, [undefined], true],
    "the registry drops one connection": [null, (dies) => dies(start, good), [undefined, resumed], true],
    "the peer sends wrong bytes, and dies": [
      (dies) => dies(wrongStart),
      () => good,
      [resumed, undefined],
      false,
    ],
    "the same, without ranges": [(dies) => dies(wrongStart), () => sends(layer), [resumed], false],
  };
  for (const [name, [peer, registry, ranges, isIntact]] of Object.entries(cases)) {
    const { dies, readAll, received } = reader();
    const { store, read, requests } = await serverOf(t, registry(dies), { peers: peer ? [peer(dies)] : [] });
    if (isIntact) t.ok((await readAll(read())).equals(layer), name);
    else await t.rejects(readAll(read()), { detail: { code: "images.corrupt" } }, name);
    t.equal(received().length === layer.length, isIntact);
    t.ok((await readDocument(read())).equals(layer), "the next reader gets the stored file");
    t.same([requests.map(({ headers }) => headers.range), partialFiles(store)], [ranges, []]);
  }
});

test("a stalled peer is abandoned", async (t) => {
  const { read } = await serverOf(t, good, {
    peers: [(_, response) => response.write("l")],
    peerSilenceMs: 20,
  });
  t.ok((await readDocument(read())).equals(layer));
});

test("a manifest is never parsed from a damaged source", async (t) => {
  const forged = sampleImage("other").manifest;
  for (const fetch of ["root", "document"]) {
    const { cache, origin } = await serverOf(t, good, { peers: [sends(forged)] });
    const document = await cache[fetch](fetch === "root" ? digest : descriptor(manifest), origin);
    t.same(document.layers, [descriptor(layer)], fetch);
  }
  const { cache, origin, store } = await serverOf(t, sends(Buffer.alloc(5 * 2 ** 20)));
  await t.rejects(cache.root(digest, origin), /larger than the limit of 4 MiB/);
  await t.rejects(cache.document({ digest, size: 5 * 2 ** 20 }, origin), /larger than the limit of 4 MiB/);
  t.equal(await store.sizeOf(digest), null);
});

test("a download ends when its last reader leaves", async (t) => {
  const { read, store, requests } = await serverOf(
    t,
    inTurn((_, response) => response.write("l"), good),
  );
  const leave = new AbortController();
  await t.rejects(async () => {
    for await (const _ of read(leave.signal)) leave.abort(new Error("left"));
  }, /left/);
  await until(() => requests[0]!.socket.destroyed && partialFiles(store).length === 0);
  t.ok((await readDocument(read())).equals(layer));
});

test("a worker gets only the parts of its own version's image", async (t) => {
  const { cache, store } = await serverOf(t, good);
  const secret = Buffer.from("of another image");
  await store.add(digestOf(secret), [secret]);
  const fetch = async (machine, bytes, more = {}) => {
    const request = { service: "web", version: 1, digest: digestOf(bytes), ...more };
    return readDocument((await cache.part(request, { machine, isRelayed: false })).read(0, never));
  };
  for (const bytes of [manifest, config, layer]) t.ok((await fetch("w1", bytes)).equals(bytes));
  for (const args of [
    ["w2", layer],
    ["w1", secret],
    ["w1", layer, { version: 2 }],
    [null, layer, { service: "db" }],
  ])
    await t.rejects(fetch(...args), { detail: { code: "images.denied" } });
});
