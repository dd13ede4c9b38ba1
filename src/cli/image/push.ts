/** Sends a local image to the cluster. */
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loopbackRegistry, openLoopback } from "../../apps/images/host/loopback.ts";
import { ContentStore, digestOf } from "../../apps/images/shell/content-store.ts";
import { type Destination, Distribution } from "../../apps/images/shell/distribution.ts";
import {
  familiarName,
  isDigest,
  parseImage,
  pushedName,
  pushedRepository,
  shortDigest,
} from "../../apps/spec/image.ts";
import { AgentError, errnoOf } from "../../base/errors.ts";
import { sizeText } from "../../base/size-text.ts";
import { systemClock } from "../../host/clock.ts";
import type { ApiClient } from "../client.ts";
import { failure, usageError } from "../errors.ts";
import type { Terminal } from "../terminal.ts";
import { pushArchive } from "./archive.ts";
import { engineWith, failureOf, isRemote } from "./engine.ts";
import { assertCanPush, Upload } from "./upload.ts";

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
  const parsed = parseImage(image);
  if (!parsed || isDigest(parsed.reference) || /^[0-9a-f]{12,64}$/.test(image))
    throw usageError(
      `cannot push ${JSON.stringify(image)}; use a name in lower case with an optional tag, such as shop:1.4`,
    );
  const [name, repository] = [pushedName(parsed), pushedRepository(parsed)];
  await assertCanPush(client);
  let printAt = performance.now() + lineMs;
  const upload = new Upload(repository, client, (bytes) => {
    const line = `Pushing ${familiarName(name)}: sent ${sizeText(bytes)}`;
    if (terminal.progress) return terminal.progress(line);
    if (performance.now() < printAt) return;
    printAt = performance.now() + lineMs;
    terminal.out(`${line}\n`);
  });
  const target = { name, tag: parsed.reference, upload };
  const digest = await withScratch(terminal, async (scratch) => {
    if (archive !== undefined)
      return pushArchive(archive === "-" ? terminal.chunks() : archive, scratch, target);
    const source = await engineWith(image, engine);
    if (!(await isRemote(source)))
      return pushFromPodman(image, `${repository}:${target.tag}`, scratch, upload);
    const path = join(scratch, "image.tar");
    const tagged = /:[^/]*$/.test(image) ? image : `${image}:latest`;
    const problem = await failureOf(
      spawn(source, ["save", `--output=${path}`, "--", tagged], { stdio: ["ignore", "ignore", "pipe"] }),
    );
    if (problem !== null) throw failure(`${source} failed to save ${image} (${problem})`);
    return pushArchive(path, scratch, target);
  });
  return { name: familiarName(name), digest, sentBytes: upload.sentBytes };
}

/** /tmp is often in memory, so layers go to /var/tmp, as podman's do. */
async function withScratch<Result>(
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
 * only if the cluster lacks it.
 */
async function pushFromPodman(image: string, name: string, scratch: string, upload: Upload): Promise<string> {
  const store = new ContentStore({ directory: scratch, host: "this machine" }, systemClock);
  const outcome: { digest?: string; error?: unknown } = {};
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
      await noting(upload.manifest(reference, bytes));
      outcome.digest = digestOf(bytes);
    },
  };
  const distribution = new Distribution(store, destination);
  using loopback = await openLoopback((request, response) =>
    distribution.serve({ request, body: request, response }),
  );
  const words = [
    "push",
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
  if (problem === null && outcome.digest) return outcome.digest;
  throw outcome.error ?? failure(`podman failed to push ${image} (${problem})`);
}
