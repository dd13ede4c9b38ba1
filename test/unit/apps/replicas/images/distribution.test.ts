/** The OCI server with the real rules for pushes, and the content store below it. */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { test } from "tap";
import { diskFull } from "../../../../../src/apps/replicas/images/core/errors.ts";
import { imageLimits, mediaTypes } from "../../../../../src/apps/replicas/images/core/manifest.ts";
import { ContentStore, digestOf } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { Distribution } from "../../../../../src/apps/replicas/images/shell/distribution.ts";
import { Pushes } from "../../../../../src/apps/replicas/images/shell/pushes.ts";
import { HandClock } from "../../../../support/hand-clock.ts";
import { until } from "../../../../support/until.ts";
import { indexOf, listen, openStore, partialFiles, sampleImage } from "./mock-registry.ts";

const { layer, config, manifest, digest } = sampleImage();
const layerDigest = digestOf(layer);
const base = "/v2/argosy/team/app";
const uploads = `${base}/blobs/uploads/`;
const [head, tail] = [layer.subarray(0, 1000), layer.subarray(1000)];

async function serverOf(t) {
  const store = openStore(t);
  const pushes = new Pushes({ store }, {});
  const distribution = new Distribution(store, {
    sizeOf: (wanted) => pushes.sizeOf(wanted),
    blobAdded: async () => {},
    tagsOf: async (repository) => (repository === "team/app" ? ["1", "2", "3"] : []),
    putManifest: (...args) => pushes.putManifest(...args),
    findManifest: async (_, reference) => ((await store.sizeOf(reference)) ? reference : null),
  });
  t.teardown(() => distribution.close());
  const { host } = await listen(t, (request, response) =>
    distribution.serve({ request, body: request, response }),
  );
  const open = (method, path, headers = {}) =>
    httpRequest(`http://${host}${path}`, { method, headers, agent: false });
  /** With `isUnfinished`, the response must arrive while the server still expects more of the body. */
  async function call(method, path, body?, headers = {}, isUnfinished = false) {
    const request = open(method, path, headers);
    const response = await new Promise((resolve, reject) =>
      request.on("response", resolve).on("error", reject)[isUnfinished ? "write" : "end"](body),
    );
    const bytes = await buffer(response);
    const error = response.statusCode >= 400 && bytes.length > 0 ? JSON.parse(`${bytes}`).errors[0] : {};
    return { status: response.statusCode, ...response.headers, ...error, bytes };
  }
  const begin = async () => (await call("POST", uploads)).location;
  return { store, open, call, begin };
}

test("each way to upload a blob", async (t) => {
  const final = `?digest=${encodeURIComponent(layerDigest)}`;
  const ways = {
    "one POST": ({ call }) => call("POST", uploads + final, layer),
    compressed: ({ call }) => call("POST", uploads + final, gzipSync(layer), { "content-encoding": "gzip" }),
    "POST and PUT": async ({ call, begin }) => call("PUT", (await begin()) + final, layer),
    async streamed({ call, begin }) {
      const { location } = await call("PATCH", await begin(), layer);
      return call("PUT", location + final);
    },
    async chunked({ call, begin }) {
      const location = await begin();
      t.match(await call("PATCH", location, head, { "content-range": "0-999" }), {
        status: 202,
        range: "0-999",
      });
      t.match(await call("PATCH", location, head, { "content-range": "0-999" }), { status: 416 });
      t.match(await call("GET", location), { status: 204, range: "0-999", location });
      return call("PUT", location + final, tail, { "content-range": `1000-${layer.length - 1}` });
    },
    async mounted({ call }) {
      const path = `${uploads}?mount=${layerDigest}&from=argosy/other`;
      const unknown = await call("POST", path);
      t.equal(unknown.status, 202, "an unknown blob starts an upload");
      await call("PUT", unknown.location + final, layer);
      return call("POST", path);
    },
  };
  for (const [name, upload] of Object.entries(ways)) {
    const server = await serverOf(t);
    const location = `${base}/blobs/${layerDigest}`;
    t.match(await upload(server), { status: 201, location, "docker-content-digest": layerDigest }, name);
    t.ok((await server.call("GET", location)).bytes.equals(layer));
    t.same(partialFiles(server.store), []);
  }
});

test("a manifest is accepted after its blobs, and all of it can be pulled", async (t) => {
  const { call, store } = await serverOf(t);
  const path = `${base}/manifests/${digest}`;
  for (const blob of [config, layer]) {
    t.match(await call("PUT", path, manifest), {
      status: 400,
      code: "MANIFEST_BLOB_UNKNOWN",
      message: /sha256:\w+, which is missing/,
    });
    t.match(await call("GET", path), { status: 404, code: "MANIFEST_UNKNOWN" });
    await store.add(digestOf(blob), [blob]);
  }
  t.match(await call("PUT", path, manifest), {
    status: 201,
    location: path,
    "docker-content-digest": digest,
  });
  for (const method of ["GET", "HEAD"])
    t.match(await call(method, path), {
      "content-type": mediaTypes.manifest,
      "content-length": `${manifest.length}`,
      "docker-content-digest": digest,
    });
  const blob = `${base}/blobs/${layerDigest}`;
  t.match(await call("HEAD", blob), { status: 200, "content-length": "300000" });
  const rest = await call("GET", blob, undefined, { range: "bytes=1000-" });
  t.same(
    [rest.status, rest["content-range"], rest.bytes.equals(tail)],
    [206, "bytes 1000-299999/300000", true],
  );
});

test("a rejected request gets the specification's error, and leaves no file", async (t) => {
  const { call, store } = await serverOf(t);
  const post = `${uploads}?digest=${layerDigest}`;
  const gzip = { "content-encoding": "gzip" };
  for (const [status, code, ...request] of [
    [400, "DIGEST_INVALID", "POST", post, head],
    [400, "DIGEST_INVALID", "POST", `${uploads}?digest=md5:00`, head],
    [400, "DIGEST_INVALID", "GET", `${base}/blobs/sha256:abc`],
    [400, "DIGEST_INVALID", "PUT", `${base}/manifests/${layerDigest}`, manifest],
    [400, "BLOB_UPLOAD_INVALID", "POST", post, head, gzip],
    [400, "BLOB_UPLOAD_INVALID", "POST", post, head, gzip, true],
    [400, "BLOB_UPLOAD_INVALID", "POST", post, gzipSync(layer).subarray(0, 100), gzip],
    [416, "BLOB_UPLOAD_INVALID", "POST", post, head, { "content-range": "5-1004" }],
    [400, "MANIFEST_INVALID", "PUT", `${base}/manifests/1`, "{"],
    [
      413,
      "MANIFEST_INVALID",
      "PUT",
      `${base}/manifests/1`,
      Buffer.alloc(imageLimits.documentBytes + 1),
      {},
      true,
    ],
    [404, "BLOB_UNKNOWN", "GET", `${base}/blobs/${layerDigest}`],
    [404, "BLOB_UPLOAD_UNKNOWN", "PATCH", `${uploads}gone`, head],
    [404, "NAME_UNKNOWN", "GET", "/v2/argosy/App/manifests/1"],
    [405, "UNSUPPORTED", "DELETE", `${base}/manifests/1`],
  ]) {
    t.match(await call(...request), { status, code }, `${status} ${code}`);
    if (existsSync(store.directory))
      t.same([partialFiles(store), await store.sizeOf(layerDigest)], [[], null]);
  }
});

test("an interrupted or cancelled push, and one that fills the disk", async (t) => {
  const { call, open, begin, store } = await serverOf(t);
  const location = await begin();
  const request = open("PATCH", location).on("error", () => {});
  request.write(head);
  await until(async () => (await call("GET", location)).range === "0-999");
  t.match(await call("PATCH", location, tail), { status: 416 }, "one writer at a time");
  request.destroy();
  await until(() => partialFiles(store).length === 0);
  t.match(await call("PATCH", location, tail), { status: 404, message: /push again/ });
  t.match(await call("DELETE", await begin()), { status: 204 });

  const writer = store.writer.bind(store);
  store.writer = async () => Object.assign(await writer(), { write: () => Promise.reject(diskFull("h1")) });
  t.match(await call("PATCH", await begin(), head, {}, true), { status: 507, message: /disk of h1 is full/ });
  t.same(partialFiles(store), []);
});

test("the number of uploads is limited, even if they begin together", async (t) => {
  const { call, store } = await serverOf(t);
  const responses = await Promise.all(
    Array.from({ length: imageLimits.uploads + 4 }, () => call("POST", uploads)),
  );
  t.equal(responses.filter(({ code }) => code === "TOOMANYREQUESTS").length, 4);
  t.equal(partialFiles(store).length, imageLimits.uploads);
});

test("a sweep deletes what has neither a record nor a lease", async (t) => {
  const clock = new HandClock();
  const store = openStore(t, clock);
  const [stray, junk] = [Buffer.from("stray"), Buffer.from("not a manifest")];
  const index = indexOf([manifest, "linux/amd64"], [sampleImage("arm").manifest, "linux/arm64"], [junk]);
  const contents = { index, manifest, config, layer, stray };
  for (const bytes of [...Object.values(contents), junk]) await store.add(digestOf(bytes), [bytes]);
  async function sweep(kept: Buffer[], meanwhile = () => {}) {
    await store.sweep(async () => {
      await meanwhile();
      return kept.map(digestOf);
    });
    return `${Object.keys(contents).filter((name) => existsSync(store.pathOf(digestOf(contents[name]))))}`;
  }
  t.equal(await sweep([]), "index,manifest,config,layer,stray", "new content has a lease");
  await clock.advance(3_600_001);
  await t.rejects(sweep([], () => Promise.reject(new Error("no quorum"))));
  t.equal(await sweep([index]), "index,manifest,config,layer");
  store.lease(digestOf(config));
  t.equal(await sweep([manifest], () => store.lease(layerDigest)), "manifest,config,layer");
  t.equal(await sweep([]), "layer", "a record ends only a lease that is older than the sweep");
});

test("held images, and files of an earlier cluster, survive a sweep", async (t) => {
  const clock = new HandClock();
  const earlier = openStore(t, clock);
  for (const bytes of [manifest, config, layer]) await earlier.add(digestOf(bytes), [bytes]);
  const store = new ContentStore(earlier, clock);
  const survives = async () => {
    await store.sweep(async () => []);
    return (await store.survey(digest)).isComplete;
  };
  t.ok(await survives(), "no record names it after a reset");
  await clock.advance(6 * 24 * 3_600_000);
  t.ok(await survives());
  store.releaseFound();
  {
    using _hold = store.hold(digest);
    t.ok(await survives(), "during a push");
  }
  store.hold(digest, 1000);
  t.ok(await survives(), "during a deploy");
  await clock.advance(1001);
  t.notOk(await survives());
});

test("a truncated layer is no copy, and can be pushed again", async (t) => {
  const { store, call } = await serverOf(t);
  for (const bytes of [manifest, config, layer]) await store.add(digestOf(bytes), [bytes]);
  writeFileSync(store.pathOf(layerDigest), head);
  t.notOk((await store.survey(digest)).isComplete);
  t.match(await call("PUT", `${base}/manifests/${digest}`, manifest), { code: "MANIFEST_BLOB_UNKNOWN" });
  t.match(await call("HEAD", `${base}/blobs/${layerDigest}`), { status: 404 });
});

test("tags are listed, and a nested index is rejected", async (t) => {
  const { store, call } = await serverOf(t);
  t.same(JSON.parse((await call("GET", `${base}/tags/list?last=1&n=1`)).bytes).tags, ["2"]);
  t.match(await call("GET", "/v2/argosy/other/tags/list"), { code: "NAME_UNKNOWN" });
  const inner = indexOf([manifest]);
  await store.add(digestOf(inner), [inner]);
  t.match(await call("PUT", `${base}/manifests/1`, indexOf([inner])), { message: /contains another index/ });
});

test("the store survives damage, leftovers and the deletion of its directory", async (t) => {
  const store = openStore(t);
  await store.add(layerDigest, [layer]);
  writeFileSync(store.pathOf(layerDigest), Buffer.alloc(layer.length));
  await t.rejects(buffer(store.read(layerDigest)), /does not match its digest/);
  t.equal(await store.sizeOf(layerDigest), null);
  await t.rejects(store.writer(2 ** 60), /disk of h1 is full/);

  writeFileSync(await store.temporaryPath(), "of a killed agent");
  const restarted = new ContentStore(store, new HandClock());
  await restarted.add(digest, [manifest]);
  t.same(partialFiles(store), []);
  rmSync(store.directory, { recursive: true });
  await restarted.add(digest, [manifest]);
  t.same(await restarted.survey(digest), { digests: [digest], isComplete: false });
});
