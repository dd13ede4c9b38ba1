/** Calls the image routes of other agents (api/host-routes.ts). */
import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { jsonOrNull } from "../../../base/json.ts";
import { printable } from "../../../base/printable.ts";
import {
  type AgentRequest,
  type PassHolder,
  readText,
  TokenClient,
  TransportError,
} from "../../../host/agent-client.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import { hasCode, ImageError, type ImageErrorCode, statusOfImageError } from "../core/errors.ts";
import type { ContentStore } from "./content-store.ts";
import { bodyOf, type Source, stalled, stallMs } from "./transfer.ts";

export interface Peer {
  readonly id: string;
  readonly name: string;
  readonly url: string;
  readonly tls: Dialing;
  readonly isServer: boolean;
  readonly isLive: boolean;
  /** Null for a host that runs no units. */
  readonly features: readonly string[] | null;
}

/** What a host asks a server for: one part of the image of a version. */
export interface PartRequest {
  readonly service: string;
  readonly version: number;
  /** The manifest that lists the part, if it is a layer or a configuration. */
  readonly manifest?: string | undefined;
  readonly digest: string;
}

/** The operations of POST /argosy/v1/host-images/:operation. */
export interface HostRequests {
  stored(digests: readonly string[]): Promise<unknown>;
  probe(image: string): Promise<unknown>;
  running(replica: { unit: string; image: string }): Promise<unknown>;
  inventory(_: null): Promise<unknown>;
  prune(_: null): Promise<unknown>;
}

const responseBytesMax = 2 ** 20;
const lookupMs = 30_000;
export const queryMs = 4000;

/** Methods reject with ImageError. */
export class Peers {
  readonly #client: TokenClient;

  constructor(pass: PassHolder) {
    this.#client = new TokenClient(pass);
  }

  /** The result comes from another host, and is not validated. */
  async call<Name extends keyof HostRequests>(
    peer: Peer,
    operation: Name,
    argument: Parameters<HostRequests[Name]>[0],
    timeoutMs = queryMs,
  ): Promise<unknown> {
    const signal = AbortSignal.timeout(timeoutMs);
    const path = `/argosy/v1/host-images/${operation}`;
    const response = await this.#send(peer, { method: "POST", path, json: { argument }, signal });
    return (await jsonOf(response))?.result;
  }

  /** Those of the digests that the peer stores. It leases them. */
  async stored(peer: Peer, digests: readonly string[]): Promise<string[]> {
    const result = await this.call(peer, "stored", digests);
    return digests.filter((digest) => Array.isArray(result) && result.includes(digest));
  }

  /** Returns the revision of the tool's record. */
  async pinTool(leader: Peer, json: { tool: string; name: string }, cancel: AbortSignal): Promise<number> {
    const signal = AbortSignal.any([cancel, AbortSignal.timeout(lookupMs)]);
    const response = await this.#send(leader, {
      method: "POST",
      path: "/argosy/v1/tool-images",
      json,
      signal,
    });
    return Number((await jsonOf(response))?.result) || 0;
  }

  storedContent(peer: Peer, digest: string): Source {
    const source = this.#source(peer, `/argosy/v1/host-images/content/${digest}?`);
    // A download ends at a disk error, which it takes for this host's. The peer's must only lead to the next source.
    return (offset, signal) =>
      source(offset, signal).catch((error: unknown) => {
        throw hasCode(error, "images.disk") ? new ImageError("images.unreachable", messageOf(error)) : error;
      });
  }

  /** `revision`: the server must have seen the assignment. `isRelayed`: the caller is a server, and this is the leader. */
  part(server: Peer, { digest, ...query }: PartRequest, revision: number, isRelayed = false): Source {
    const search = Object.entries({ ...query, revision, relayed: isRelayed || undefined }).flatMap(
      ([name, value]) => (value === undefined ? [] : `${name}=${encodeURIComponent(value)}&`),
    );
    return this.#source(server, `/argosy/v1/image-parts/${digest}?${search.join("")}`);
  }

  /** Gives the peer those of the digests that it lacks, in order. */
  async copy(
    peer: Peer,
    digests: readonly string[],
    store: ContentStore,
    signal: AbortSignal,
  ): Promise<void> {
    const present = await this.stored(peer, digests);
    for (const digest of digests.filter((each) => !present.includes(each))) {
      const silence = new AbortController();
      const timer = setTimeout(() => silence.abort(), stallMs.agent);
      async function* chunks(): AsyncGenerator<Buffer> {
        for await (const chunk of store.read(digest)) {
          timer.refresh();
          store.garbage.add(chunk.length);
          // The stream reads ahead.
          yield Buffer.from(chunk);
        }
      }
      const request = { method: "PUT", path: `/argosy/v1/host-images/content/${digest}` } as const;
      const stream = Readable.from(chunks(), { objectMode: false });
      const sending = this.#send(peer, {
        ...request,
        stream,
        signal: AbortSignal.any([signal, silence.signal]),
      });
      (await sending.finally(() => clearTimeout(timer))).resume();
    }
    // Its cleanup may have deleted a shared layer during a long transfer.
    if (present.length < digests.length && (await this.stored(peer, digests)).length < digests.length)
      throw new ImageError("images.unreachable", `${peer.name} has deleted a layer meanwhile; try again`);
  }

  #source(peer: Peer, path: string): Source {
    return async (offset, signal) => {
      const silence = new AbortController();
      const timer = setTimeout(() => silence.abort(), stallMs.agent);
      const request = {
        method: "GET",
        path: `${path}offset=${offset}`,
        signal: AbortSignal.any([signal, silence.signal]),
      } as const;
      try {
        return bodyOf(await this.#send(peer, request), peer.name, stallMs.agent);
      } catch (error) {
        throw silence.signal.aborted ? stalled(peer.name) : error;
      } finally {
        clearTimeout(timer);
      }
    };
  }

  async #send({ name, url, tls }: Peer, request: Omit<AgentRequest, "tls">): Promise<IncomingMessage> {
    const response = await this.#client.send(url, { ...request, tls }).catch((error: unknown) => {
      if (!(error instanceof TransportError)) throw error;
      const reason = request.signal.aborted ? "timed out" : (errnoOf(error.cause) ?? "no response");
      throw new ImageError("images.unreachable", `cannot reach ${name} (${reason})`);
    });
    if (response.statusCode === 200 || response.statusCode === 206) return response;
    const { code, message } = (await jsonOf(response))?.error ?? {};
    if (typeof code === "string" && Object.hasOwn(statusOfImageError, code) && typeof message === "string")
      throw new ImageError(code as ImageErrorCode, printable(message.slice(0, 400)));
    const problem =
      response.statusCode === 404
        ? "runs a release without images; upgrade it"
        : `responded with status ${response.statusCode}`;
    throw new ImageError("images.unreachable", `${name} ${problem}`);
  }
}

async function jsonOf(
  response: IncomingMessage,
): Promise<{ result?: unknown; error?: Record<string, unknown> } | null> {
  return readText(response, responseBytesMax).then(jsonOrNull, () => null);
}
