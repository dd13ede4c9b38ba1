/** Sends the blobs and manifests of one image to the cluster, in the OCI distribution protocol. */
import { createReadStream } from "node:fs";
import type { IncomingMessage } from "node:http";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { createGzip } from "node:zlib";
import { parseDocument } from "../../apps/replicas/images/core/manifest.ts";
import { chunkBytes } from "../../apps/replicas/images/shell/content-store.ts";
import { repositoriesPath } from "../../apps/replicas/images/shell/distribution.ts";
import { jsonOrNull } from "../../base/json.ts";
import type { ApiClient } from "../client.ts";
import { CliError, failure } from "../errors.ts";

/**
 * Fails before a build, if the agent is unreachable or not a server, or the caller may not push. Returns the architectures of the
 * hosts.
 */
export async function assertCanPush(client: ApiClient): Promise<string[]> {
  try {
    return ((await client.call("GET /v2/")) as { architectures: string[] }).architectures;
  } catch (error) {
    if (!(error instanceof CliError && error.code === "cli.not-an-agent")) throw error;
    throw failure(`${client.endpoint} does not accept images; run the command against a server`);
  }
}

/** An image whose layers are in the cluster, and which has no tag there yet. */
export interface Sent {
  readonly manifest: Buffer;
  readonly architectures: readonly string[];
}

export class Upload {
  readonly #client: ApiClient;
  readonly #base: string;
  readonly #progress: (sentBytes: number) => void;
  sentBytes = 0;

  constructor(repository: string, client: ApiClient, progress: (sentBytes: number) => void) {
    this.#client = client;
    this.#base = `${repositoriesPath}${repository}`;
    this.#progress = progress;
  }

  /** Null if the cluster lacks the blob. */
  async sizeOf(digest: string): Promise<number | null> {
    const response = await this.#client.request("HEAD", `${this.#base}/blobs/${digest}`);
    if (response.statusCode !== 404) await accepted(response);
    return response.resume().statusCode === 404 ? null : Number(response.headers["content-length"]);
  }

  /** Sends the file unless the cluster has it. An uncompressed layer is compressed on the way only, so that its digest stays. */
  async blob(digest: string, path: string, { compresses = false } = {}): Promise<void> {
    if ((await this.sizeOf(digest)) !== null) return;
    const file = createReadStream(path, { highWaterMark: chunkBytes });
    const headers = {
      "content-type": "application/octet-stream",
      ...(compresses && { "content-encoding": "gzip" }),
    };
    const body = this.#counted(compresses ? pipeline(file, createGzip({ level: 1 }), () => {}) : file);
    await accepted(
      await this.#client.request("POST", `${this.#base}/blobs/uploads/?digest=${digest}`, { body, headers }),
    );
  }

  async manifest(reference: string, bytes: Buffer, isBuild = false): Promise<void> {
    const headers = { "content-type": parseDocument(bytes).mediaType };
    await accepted(
      await this.#client.request("PUT", `${this.#base}/manifests/${reference}${isBuild ? "?build" : ""}`, {
        body: this.#counted([bytes]),
        headers,
      }),
    );
  }

  async *#counted(chunks: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      yield chunk;
      this.sentBytes += chunk.length;
      this.#progress(this.sentBytes);
    }
  }
}

async function accepted(response: IncomingMessage): Promise<void> {
  const body = await text(response).catch(() => "");
  if (response.statusCode! < 300) return;
  // The response to a HEAD has no body.
  const { errors, error } = jsonOrNull(body) ?? {};
  const message: unknown = errors?.[0]?.message ?? error?.message;
  throw failure(`the push failed: ${message ?? `HTTP status ${response.statusCode}`}`);
}
