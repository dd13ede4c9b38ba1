/** The serving side of the OCI distribution specification: pull and push. A server uses it, and so does `agent image push`. */
import { randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline } from "node:stream";
import { createGunzip } from "node:zlib";
import { AgentError } from "../../../../base/errors.ts";
import { isDigest, repositoryPattern, tagPattern } from "../../../spec/model/image.ts";
import { hasCode, ImageError, statusOfImageError } from "../core/errors.ts";
import { imageLimits, parseDocument, partsOf } from "../core/manifest.ts";
import {
  type Chunks,
  type ContentStore,
  type ContentWriter,
  digestOf,
  readDocument,
} from "./content-store.ts";
import { offsetOf, sendContent } from "./transfer.ts";

/** Where images go. Methods reject with AgentError. */
export interface Destination {
  /** Of the hosts that run containers, so that a client can build for them. */
  architectures?(): Promise<string[]>;
  /** Throws `services.forbidden` unless the client may use the repository. */
  authorize?(repository: string): void;
  /** Null if the blob has to be uploaded. */
  sizeOf(digest: string): Promise<number | null>;
  /** The blob is in the content store now. */
  blobAdded(digest: string): Promise<void>;
  /** The digest of a manifest in the content store. */
  findManifest(repository: string, reference: string): Promise<string | null>;
  /** In lexical order. */
  tagsOf(repository: string): Promise<string[]>;
  putManifest(repository: string, reference: string, bytes: Buffer, isBuild?: boolean): Promise<void>;
}

const lingerMs = 3000;

export interface Exchange {
  readonly request: IncomingMessage;
  readonly body: Chunks;
  readonly response: ServerResponse;
}

interface Upload {
  readonly writer: ContentWriter;
  readonly expiry: NodeJS.Timeout;
  isBusy: boolean;
}

/** Every repository is below this path, which etcd's v2 API does not use. */
export const repositoriesPath = "/v2/argosy/";
const routePattern = new RegExp(
  `^${repositoriesPath}(?=.{1,500}$)(${repositoryPattern})/(?:manifests/(${tagPattern}|sha256:\\w+)|blobs/(sha256:\\w+)|blobs/uploads/([\\w-]*)|tags/list)$`,
);
const idleUploadMs = 10 * 60_000;

/** An error with one of the specification's codes. */
class Rejection extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

export class Distribution {
  readonly #store: ContentStore;
  readonly #destination: Destination;
  readonly #uploads: Map<string, Upload>;

  constructor(store: ContentStore, destination: Destination, uploads = new Map<string, Upload>()) {
    this.#uploads = uploads;
    this.#store = store;
    this.#destination = destination;
  }

  /** Shares the uploads in progress, and their limit. */
  to(destination: Destination): Distribution {
    return new Distribution(this.#store, destination, this.#uploads);
  }

  /** Responds to every request. Rejects only for a bug. */
  async serve(exchange: Exchange): Promise<void> {
    const { request, response } = exchange;
    response.setHeader("docker-distribution-api-version", "registry/2.0");
    try {
      await this.#route(exchange);
    } catch (error) {
      // Node takes the socket from a request whose reader has stopped early.
      if (response.destroyed || response.socket?.destroyed) return;
      const { status, code, message } = rejectionOf(error);
      const body = JSON.stringify({ errors: [{ code, message }] });
      // The rest of a rejected upload is not read.
      response.writeHead(status, {
        "content-type": "application/json",
        "content-length": Buffer.byteLength(body),
        ...(!request.complete && { connection: "close" }),
      });
      if (request.complete || request.method === "HEAD") return void response.end(body);
      // Closing a socket with unread input resets it, and a client that is still sending would lose the response.
      response.write(body);
      setTimeout(() => response.end(), lingerMs).unref();
    }
  }

  async close(): Promise<void> {
    for (const id of this.#uploads.keys()) await this.#discard(id);
  }

  async #route(exchange: Exchange): Promise<void> {
    const { request, response, body } = exchange;
    const url = new URL(request.url!, "http://localhost");
    const path = url.pathname.replace(/%3A/gi, ":");
    const [, repository, reference, blob, upload] = routePattern.exec(path) ?? [];
    const isReading = request.method === "GET" || request.method === "HEAD";
    if (path === "/v2/") {
      const text = JSON.stringify({ architectures: await this.#destination.architectures?.() });
      return void response.writeHead(200, { "content-type": "application/json" }).end(text);
    }
    if (repository === undefined)
      throw new Rejection(
        404,
        "NAME_UNKNOWN",
        "expected argosy/NAME, in lower case, and a manifest or a blob",
      );
    // The response to a HEAD could not say why it is denied, so a push learns that from its upload.
    if (!blob) this.#destination.authorize?.(repository);
    const named = blob ?? reference;
    if (named?.includes(":") && !isDigest(named))
      throw new Rejection(400, "DIGEST_INVALID", "invalid SHA-256 digest");
    const base = `${repositoriesPath}${repository}`;
    if (upload !== undefined) return this.#upload(exchange, { base, id: upload, query: url.searchParams });
    if (isReading && !named) return this.#sendTags(repository, url.searchParams, response);
    if (blob && isReading) return this.#sendBlob(blob, exchange);
    if (reference && isReading) return this.#sendManifest(repository, reference, response);
    if (!reference || request.method !== "PUT")
      throw new Rejection(405, "UNSUPPORTED", "use agent image remove to delete an image");
    const isBuild = url.searchParams.has("build");
    created(response, `${base}/manifests`, await this.#putManifest(repository, reference, body, isBuild));
  }

  async #putManifest(repository: string, reference: string, body: Chunks, isBuild: boolean): Promise<string> {
    const bytes = await readDocument(body).catch((error) =>
      Promise.reject(
        hasCode(error, "images.invalid") ? new Rejection(413, "MANIFEST_INVALID", error.message) : error,
      ),
    );
    await this.#destination.putManifest(repository, reference, bytes, isBuild).catch(async (error) => {
      for (const { digest } of hasCode(error, "images.invalid") ? partsOf(parseDocument(bytes)) : [])
        if ((await this.#destination.sizeOf(digest)) === null)
          throw new Rejection(400, "MANIFEST_BLOB_UNKNOWN", error.message);
      throw error;
    });
    return digestOf(bytes);
  }

  async #sendTags(repository: string, query: URLSearchParams, response: ServerResponse): Promise<void> {
    const all = await this.#destination.tagsOf(repository);
    if (all.length === 0)
      throw new Rejection(404, "NAME_UNKNOWN", "the cluster has no such image; see agent image list");
    const tags = all
      .filter((tag) => tag > (query.get("last") ?? ""))
      .slice(0, Number(query.get("n") ?? all.length));
    response.writeHead(200, { "content-type": "application/json" });
    response.end(JSON.stringify({ name: `argosy/${repository}`, tags }));
  }

  async #sendBlob(digest: string, { request, response }: Exchange): Promise<void> {
    const size = await this.#destination.sizeOf(digest);
    if (size === null) throw new Rejection(404, "BLOB_UNKNOWN", "the cluster does not have this blob");
    const headers = { "docker-content-digest": digest };
    if (request.method === "HEAD")
      return void response.writeHead(200, { ...headers, "content-length": size }).end();
    const offset = offsetOf(request) < size ? offsetOf(request) : 0;
    await sendContent(response, { size, offset, headers }, this.#store.read(digest, offset));
  }

  async #sendManifest(repository: string, reference: string, response: ServerResponse): Promise<void> {
    const digest = await this.#destination.findManifest(repository, reference);
    if (digest === null)
      throw new Rejection(404, "MANIFEST_UNKNOWN", "the cluster has no such image; see agent image list");
    const bytes = await readDocument(this.#store.read(digest));
    const { mediaType } = parseDocument(bytes);
    response.writeHead(200, {
      "content-type": mediaType,
      "content-length": bytes.length,
      "docker-content-digest": digest,
    });
    response.end(bytes);
  }

  async #upload(
    exchange: Exchange,
    { base, id, query }: { base: string; id: string; query: URLSearchParams },
  ): Promise<void> {
    const { request, response } = exchange;
    const [mounted, digest] = [query.get("mount"), query.get("digest")];
    const isFinal = request.method === "PUT" || (request.method === "POST" && digest !== null);
    if (isFinal && !isDigest(digest))
      throw new Rejection(400, "DIGEST_INVALID", "the parameter digest must be a SHA-256 digest");
    if (id === "" && request.method === "POST") {
      if (isDigest(mounted) && (await this.#destination.sizeOf(mounted)) !== null)
        return created(response, `${base}/blobs`, mounted);
      id = await this.#begin();
    }
    const upload = this.#uploads.get(id);
    if (!upload)
      throw new Rejection(
        404,
        "BLOB_UPLOAD_UNKNOWN",
        "the upload has expired, or the server has restarted; push again",
      );
    if (request.method === "DELETE") {
      await this.#discard(id);
      return void response.writeHead(204).end();
    }
    const isStatus = request.method === "GET" || request.method === "HEAD";
    if (!isStatus) await this.#append(id, upload, exchange, isFinal ? digest : null);
    if (isFinal) return created(response, `${base}/blobs`, digest!);
    const range = `0-${Math.max(0, upload.writer.size - 1)}`;
    response
      .writeHead(isStatus ? 204 : 202, {
        location: `${base}/blobs/uploads/${id}`,
        range,
        "docker-upload-uuid": id,
      })
      .end();
  }

  async #begin(): Promise<string> {
    const writer = await this.#store.writer();
    // Counted after the wait, during which other uploads may have begun.
    if (this.#uploads.size >= imageLimits.uploads) {
      await writer[Symbol.asyncDispose]();
      throw new Rejection(
        429,
        "TOOMANYREQUESTS",
        `${imageLimits.uploads} uploads are in progress; try again later`,
      );
    }
    const id = randomUUID();
    const expiry = setTimeout(() => void this.#discard(id), idleUploadMs).unref();
    this.#uploads.set(id, { writer, expiry, isBusy: false });
    return id;
  }

  /** With a digest, it also completes the upload. An upload that fails is deleted at once. */
  async #append(
    id: string,
    upload: Upload,
    { request, body }: Exchange,
    digest: string | null,
  ): Promise<void> {
    const { writer, expiry } = upload;
    const start = /^(?:bytes[ =])?(\d+)-/.exec(request.headers["content-range"] ?? "")?.[1];
    if (upload.isBusy || Number(start ?? writer.size) !== writer.size) {
      // The client has not learned the location of this upload, so it cannot continue it.
      if (request.method === "POST" && !upload.isBusy) await this.#discard(id);
      throw new Rejection(416, "BLOB_UPLOAD_INVALID", `the next chunk must begin at byte ${writer.size}`);
    }
    upload.isBusy = true;
    try {
      const isCompressed = request.headers["content-encoding"] === "gzip";
      for await (const chunk of isCompressed ? pipeline(body, createGunzip(), () => {}) : body) {
        expiry.refresh();
        await writer.write(chunk);
      }
      if (digest) await writer.commit(digest);
    } catch (error) {
      await this.#discard(id);
      throw error instanceof AgentError
        ? error
        : new Rejection(400, "BLOB_UPLOAD_INVALID", "the upload is incomplete");
    }
    upload.isBusy = false;
    if (!digest) return;
    await this.#discard(id);
    await this.#destination.blobAdded(digest);
  }

  async #discard(id: string): Promise<void> {
    const upload = this.#uploads.get(id);
    this.#uploads.delete(id);
    clearTimeout(upload?.expiry);
    await upload?.writer[Symbol.asyncDispose]().catch(() => {});
  }
}

function created(response: ServerResponse, path: string, digest: string): void {
  response.writeHead(201, { location: `${path}/${digest}`, "docker-content-digest": digest }).end();
}

function rejectionOf(error: unknown): Rejection {
  if (error instanceof Rejection) return error;
  if (!(error instanceof AgentError)) throw error;
  if (error.code === "services.forbidden" || error.code === "services.conflict")
    return new Rejection(403, "DENIED", error.message);
  if (hasCode(error, "images.corrupt")) return new Rejection(400, "DIGEST_INVALID", error.message);
  if (hasCode(error, "images.invalid")) return new Rejection(400, "MANIFEST_INVALID", error.message);
  return new Rejection(
    error instanceof ImageError ? statusOfImageError[error.detail.code] : 503,
    "UNAVAILABLE",
    error.message,
  );
}
