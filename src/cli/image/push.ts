/** Sends a local image to the cluster. */
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { architecturesOf, parseDocument } from "../../apps/replicas/images/core/manifest.ts";
import { loopbackRegistry, openLoopback } from "../../apps/replicas/images/host/loopback.ts";
import { ContentStore, digestOf } from "../../apps/replicas/images/shell/content-store.ts";
import { type Destination, Distribution } from "../../apps/replicas/images/shell/distribution.ts";
import {
  familiarName,
  isDigest,
  parseImage,
  pushedName,
  pushedRepository,
  shortDigest,
} from "../../apps/spec/model/image.ts";
import { AgentError, errnoOf } from "../../base/errors.ts";
import { sizeText } from "../../base/size-text.ts";
import { systemClock } from "../../host/clock.ts";
import type { ApiClient } from "../client.ts";
import { failure, usageError } from "../errors.ts";
import type { Terminal } from "../terminal.ts";
import { pushArchive } from "./archive.ts";
import { type Engine, engineWith, failureOf, imageArchitecture, isManifestList, isRemote } from "./engine.ts";
import { indexOf, missingPlatformWarning, type PlatformImage } from "./platform.ts";
import { assertCanPush, type Sent, Upload } from "./upload.ts";

export interface PushSource {
  readonly image: string;
  readonly archive?: string | undefined;
  readonly engine?: string | undefined;
}

export interface Pushed {
  readonly name: string;
  readonly digest: string;
  readonly sentBytes: number;
}

/** An image that an engine has built for one platform. */
export interface BuiltImage extends Pick<PlatformImage, "architecture" | "variant"> {
  readonly localName: string;
}

/** Without a terminal, progress is a line at this interval. */
const lineMs = 5000;

export function pushedText({ name, digest, sentBytes }: Pushed): string {
  return `Pushed ${name} (${shortDigest(digest)}); sent ${sizeText(sentBytes)}\n`;
}

export async function pushImage(
  { image, archive, engine }: PushSource,
  client: ApiClient,
  terminal: Terminal,
): Promise<Pushed> {
  const push = new Push(image, client, terminal);
  const needed = await assertCanPush(client);
  const sent =
    archive === undefined
      ? await push.sendLocal(await engineWith(image, engine), image)
      : await push.sendArchive(archive === "-" ? terminal.chunks() : archive);
  return push.tag(sent, needed);
}

/** Sends content first and moves the tag last, so that a deploy can move all its tags together. */
export class Push {
  readonly #name: string;
  readonly #tag: string;
  readonly #upload: Upload;
  readonly #terminal: Terminal;

  constructor(image: string, client: ApiClient, terminal: Terminal) {
    const parsed = parseImage(image);
    if (!parsed || isDigest(parsed.reference) || /^[0-9a-f]{12,64}$/.test(image))
      throw usageError(
        `cannot push ${JSON.stringify(image)}; use a name in lower case with an optional tag, such as shop:1.4`,
      );
    this.#name = pushedName(parsed);
    this.#tag = parsed.reference;
    this.#terminal = terminal;
    let printAt: number | undefined;
    this.#upload = new Upload(pushedRepository(parsed), client, (bytes) => {
      const line = `Pushing ${familiarName(this.#name)}: sent ${sizeText(bytes)}`;
      if (terminal.progress) return terminal.progress(line);
      printAt ??= performance.now() + lineMs;
      if (performance.now() < printAt) return;
      printAt = performance.now() + lineMs;
      terminal.out(`${line}\n`);
    });
  }

  sendArchive(archive: string | AsyncIterable<Uint8Array>): Promise<Sent> {
    return withScratch(this.#terminal, (scratch) =>
      pushArchive(archive, scratch, { name: this.#name, upload: this.#upload }),
    );
  }

  async sendLocal(engine: Engine, image: string): Promise<Sent> {
    const isList = await isManifestList(engine, image);
    // A docker that has manifest lists is podman.
    if (await isRemote(isList ? "podman" : engine))
      return withScratch(this.#terminal, async (scratch) => {
        const path = join(scratch, "image.tar");
        const tagged = /:[^/]*$/.test(image) ? image : `${image}:latest`;
        const problem = await failureOf(
          spawn(engine, ["save", `--output=${path}`, "--", tagged], { stdio: ["ignore", "ignore", "pipe"] }),
        );
        if (problem !== null) throw failure(`${engine} failed to save ${image} (${problem})`);
        return this.sendArchive(path);
      });
    const manifest = await withScratch(this.#terminal, (scratch) =>
      pushFromPodman({ image, isList }, this.#name, scratch, this.#upload),
    );
    const document = parseDocument(manifest);
    if (document.type === "index") return { manifest, architectures: architecturesOf(document) };
    const architecture = await imageArchitecture(engine, image);
    return { manifest, architectures: architecture ? [architecture] : [] };
  }

  async sendBuilt(engine: Engine, images: readonly BuiltImage[]): Promise<Sent> {
    if (images.length === 1) return this.sendLocal(engine, images[0]!.localName);
    const entries: PlatformImage[] = [];
    for (const image of images) {
      const { manifest } = await this.sendLocal(engine, image.localName);
      const digest = digestOf(manifest);
      await this.#upload.manifest(digest, manifest);
      entries.push({ ...image, digest, size: manifest.length, mediaType: parseDocument(manifest).mediaType });
    }
    return { manifest: indexOf(entries), architectures: images.map(({ architecture }) => architecture) };
  }

  /** Warns if the image lacks one of the `needed` architectures. */
  async tag({ manifest, architectures }: Sent, needed: readonly string[], isBuild = false): Promise<Pushed> {
    const name = familiarName(this.#name);
    await this.#upload.manifest(this.#tag, manifest, isBuild);
    const warning = missingPlatformWarning(name, architectures, needed);
    if (warning) this.#terminal.complain(`agent: ${warning}`);
    return { name, digest: digestOf(manifest), sentBytes: this.#upload.sentBytes };
  }
}

/** /tmp is often in memory, so layers go to /var/tmp, as podman's do. */
export async function withScratch<Result>(
  terminal: Terminal,
  work: (directory: string) => Promise<Result>,
): Promise<Result> {
  const parent = terminal.environment.TMPDIR || (process.platform === "linux" ? "/var/tmp" : tmpdir());
  let directory: string | undefined;
  const interrupted = (signal: NodeJS.Signals): void => {
    if (directory) rmSync(directory, { recursive: true, force: true });
    process.kill(process.pid, signal);
  };
  process.once("SIGINT", interrupted).once("SIGTERM", interrupted);
  try {
    directory = await mkdtemp(join(parent, "argosy-push-"));
    return await work(directory);
  } catch (error) {
    if (error instanceof AgentError || !errnoOf(error)) throw error;
    throw failure(
      `cannot write to ${parent} (${errnoOf(error)}); set TMPDIR to an existing directory with disk space for the image`,
    );
  } finally {
    process.off("SIGINT", interrupted).off("SIGTERM", interrupted);
    if (directory) await rm(directory, { recursive: true, force: true });
  }
}

/**
 * podman learns the digest of a layer only by compressing it. It therefore pushes to this process, which passes a finished layer on
 * only if the cluster lacks it. Returns the manifest that podman has pushed to the tag, instead of sending it.
 */
async function pushFromPodman(
  { image, isList }: { image: string; isList: boolean },
  name: string,
  scratch: string,
  upload: Upload,
): Promise<Buffer> {
  const store = new ContentStore({ directory: scratch, host: "this machine" }, systemClock);
  const outcome: { manifest?: Buffer; error?: unknown } = {};
  const noting = <Result>(work: Promise<Result>): Promise<Result> =>
    work.catch((error: unknown) => {
      outcome.error ??= error;
      throw error;
    });
  const destination: Destination = {
    sizeOf: (digest) => noting(upload.sizeOf(digest)),
    blobAdded: (digest) => noting(upload.blob(digest, store.pathOf(digest))),
    findManifest: async () => null,
    tagsOf: async () => [],
    async putManifest(_repository, reference, bytes) {
      if (isDigest(reference)) await noting(upload.manifest(reference, bytes));
      else outcome.manifest = bytes;
    },
  };
  const distribution = new Distribution(store, destination);
  using loopback = await openLoopback((request, response) =>
    distribution.serve({ request, body: request, response }),
  );
  const words = [
    ...(isList ? ["manifest", "push", "--all"] : ["push"]),
    "--quiet",
    "--tls-verify=false",
    "--remove-signatures",
    "--",
    image,
    `docker://${loopbackRegistry}/argosy/${name}`,
  ];
  const env = { ...process.env, ...loopback.environment };
  const problem = await failureOf(
    spawn("podman", words, { env, stdio: ["ignore", "ignore", "pipe"] }),
  ).finally(() => distribution.close());
  if (problem === null && outcome.manifest) return outcome.manifest;
  throw outcome.error ?? failure(`podman failed to push ${image} (${problem})`);
}
