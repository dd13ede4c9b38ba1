/** `agent image push` of an archive: both formats, and damaged ones. */
import { execFileSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { test } from "tap";
import { digestOf } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { pushArchive } from "../../../../../src/cli/image/archive.ts";
import { descriptor, directoryWith, indexOf, json, sampleImage } from "./mock-registry.ts";

const { layer, config, manifest, digest } = sampleImage();
const entry = { Config: "c.json", Layers: ["l/layer.tar"], RepoTags: ["app:1"] };
const other = { Config: "absent", Layers: [], RepoTags: null };
const docker = (...entries) => ({ "manifest.json": json(entries), "c.json": config, "l/layer.tar": layer });
const pathOf = (bytes: Buffer) => `blobs/${digestOf(bytes).replace(":", "/")}`;
const layout = (manifests, ...blobs: Buffer[]) => ({
  "index.json": json({ manifests }),
  ...Object.fromEntries(blobs.map((bytes) => [pathOf(bytes), bytes])),
});
const oci = layout([descriptor(manifest)], manifest, config, layer);
const named = (name: string, bytes: Buffer) => ({
  ...descriptor(bytes),
  annotations: { "org.opencontainers.image.ref.name": name },
});

/** Pushes the files as `app:1`. `edit` changes the archive, and `links` are symbolic. */
async function push(t, files, { edit = (bytes: Buffer) => bytes, links = {}, isStream = false } = {}) {
  const [source, scratch] = [directoryWith(t, files), directoryWith(t, { outside: layer })];
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(source, name));
  const bytes = edit(execFileSync("tar", ["-c", "-C", source, "."], { maxBuffer: 2 ** 24 }));
  writeFileSync(join(scratch, "a:b.tar"), bytes);
  const [blobs, manifests] = [[], []];
  const upload = {
    blob: async (claimed, path) => blobs.push(claimed === digestOf(readFileSync(path)) && claimed),
    manifest: async (reference, content) => manifests.push([reference, JSON.parse(content)]),
  };
  const archive = isStream ? Readable.from([bytes]) : join(scratch, "a:b.tar");
  const result = await pushArchive(archive, scratch, { name: "app:1", upload }).catch((error) => error);
  return { result, blobs, manifests };
}

test("Docker's format", async (t) => {
  const zipped = gzipSync(layer);
  for (const [name, files, options, sent = layer, type = "tar"] of [
    ["plain", docker(entry)],
    ["a compressed stream", docker(entry), { edit: gzipSync, isStream: true }],
    ["one of several", docker(other, { ...entry, RepoTags: ["localhost/app:1"] })],
    ["a linked layer", docker({ ...entry, Layers: ["link"] }), { links: { link: "l/layer.tar" } }],
    ["a compressed layer", { ...docker(entry), "l/layer.tar": zipped }, {}, zipped, "tar+gzip"],
  ]) {
    const { result, blobs, manifests } = await push(t, files, options);
    t.same(blobs, [sent, config].map(digestOf), name);
    const layers = [{ ...descriptor(sent), mediaType: `application/vnd.oci.image.layer.v1.${type}` }];
    t.has(JSON.parse(result.manifest), { config: descriptor(config), layers });
    t.same(manifests, []);
  }
});

test("an OCI layout keeps its digests", async (t) => {
  const index = indexOf([manifest, "linux/amd64"]);
  for (const [files, result, references] of [
    [oci, digest, []],
    [layout([descriptor(index)], index, manifest, config, layer), digestOf(index), [digest]],
    [{ ...oci, ...layout([named("b:1", index), named("localhost/app:1", manifest)]) }, digest, []],
  ]) {
    const pushed = await push(t, files);
    t.same(
      [digestOf(pushed.result.manifest), pushed.blobs, pushed.manifests.map(([reference]) => reference)],
      [result, [config, layer].map(digestOf), references],
    );
  }
});

test("every platform that the archive has in full is pushed", async (t) => {
  const configs = ["amd64", "arm64", "s390x"].map((architecture) => json({ os: "linux", architecture }));
  const images = configs.map((each) => json({ ...JSON.parse(manifest), config: descriptor(each) }));
  const index = indexOf([images[0], "linux/amd64"], [images[1], "linux/arm64"], [images[2], "linux/s390x"]);
  const blobs = [index, layer, ...images, ...configs.slice(0, 2)];
  for (const files of [
    { ...docker(entry), ...layout([named("app:1", index)], ...blobs) },
    layout(
      images.map((each) => named("app:1", each)),
      ...blobs,
    ),
    layout(
      images.map((each) => descriptor(each)),
      ...blobs,
    ),
  ]) {
    const { manifest, architectures } = (await push(t, files)).result;
    const listed = JSON.parse(manifest).manifests.map(({ platform }) => platform.architecture);
    t.same(listed, ["amd64", "arm64"]);
    t.same(architectures, listed);
  }
});

test("a damaged archive is rejected, and tags nothing", async (t) => {
  const cases = [
    [oci, /cannot unpack the archive \(.*EOF/, { edit: (bytes) => bytes.subarray(0, 200_000) }],
    [oci, /cannot unpack the archive/, { edit: () => layer }],
    [{ "etc/passwd": "" }, /has no image; create it with docker save/],
    [{ "manifest.json": "{", "index.json": "null" }, /has no image/],
    [docker(other, other), /2 images, and none is named app:1/],
    [docker(null), /archive/],
    [docker({ Config: "c.json" }), /lists no layers/],
    [docker({ ...entry, Layers: [] }), /has 0 layers, and its configuration lists 1/],
    [{ ...docker(entry), "c.json": "{" }, /c.json in the archive is not an image's configuration/],
    [docker({ ...entry, Layers: ["../outside"] }), /lacks \.\.\/outside/],
    [docker({ ...entry, Layers: ["link"] }), /lacks link/, { links: { link: "../outside" } }],
    [docker({ ...entry, Layers: ["l"] }), /lacks l;/],
    [{ ...docker(entry), "l/layer.tar": "x" }, /l\/layer.tar in the archive does not match/],
    [{ ...oci, [pathOf(layer)]: "x" }, /does not match its digest/],
    [{ ...oci, [pathOf(manifest)]: "{}" }, /does not match its digest/],
    [layout([descriptor(manifest)], manifest, config), /lacks blobs\/sha256/],
    [layout([{ digest: "sha256:../../../outside" }]), /lacks blobs/],
  ];
  for (const [files, message, options] of cases) {
    const { result, manifests } = await push(t, files, options);
    t.match([result.message, manifests.length], [message, 0], `${message}`);
  }
});
