/** Calls the image routes of other agents (api/host-routes.ts). */
import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { messageOf } from "../../../../base/errors.ts";
import { jsonOrNull } from "../../../../base/json.ts";
import { printable } from "../../../../base/printable.ts";
import {
  type AgentRequest,
  type PassHolder,
  readText,
  StatusError,
  streamFromAgent,
  TransportError,
} from "../../../../host/agent-client.ts";
import type { Dialing } from "../../../../host/tls/dialing.ts";
import { hasCode, ImageError, statusOfImageError } from "../core/errors.ts";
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

/** False for a machine that has reported neither a client URL nor an offer, such as one that was lost before this leader's term. */
export function mayHaveImages({ url, features }: Peer): boolean {
  return url !== "" || features !== null;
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

const bytesMax = 2 ** 20;
const lookupMs = 30_000;
export const queryMs = 4000;

/** Methods reject with ImageError. */
export class Peers {
  readonly #pass: PassHolder;

  constructor(pass: PassHolder) {
    this.#pass = pass;
  }

  /** The result comes from another host, and is not validated. */
  call<Name extends keyof HostRequests>(
    peer: Peer,
    operation: Name,
    argument: Parameters<HostRequests[Name]>[0],
    timeoutMs = queryMs,
  ): Promise<unknown> {
    const signal = AbortSignal.timeout(timeoutMs);
    return this.#post(peer, { path: `/argosy/v1/host-images/${operation}`, json: { argument }, signal });
  }

  /** Those of the digests that the peer stores. It leases them. */
  async stored(peer: Peer, digests: readonly string[]): Promise<string[]> {
    const result = await this.call(peer, "stored", digests);
    return digests.filter((digest) => Array.isArray(result) && result.includes(digest));
  }

  /** Returns the revision of the tool's record. */
  async pinTool(leader: Peer, json: { tool: string; name: string }, cancel: AbortSignal): Promise<number> {
    const signal = AbortSignal.any([cancel, AbortSignal.timeout(lookupMs)]);
    return Number(await this.#post(leader, { path: "/argosy/v1/tool-images", json, signal })) || 0;
  }

  storedContent(peer: Peer, digest: string): Source {
    return this.#source(peer, `/argosy/v1/host-images/content/${digest}?`);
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

  #source({ name, url, tls }: Peer, path: string): Source {
    const request = { method: "GET", tls, pass: this.#pass, timeoutMs: stallMs.agent } as const;
    return async (offset, signal) => {
      try {
        const response = await streamFromAgent(url, { ...request, path: `${path}offset=${offset}`, signal });
        return bodyOf(response, name, stallMs.agent);
      } catch (error) {
        const isSilent = error instanceof TransportError && error.isAborted && !signal.aborted;
        const failure = isSilent ? stalled(name) : imageError(name, error);
        // A download ends at a disk error, which it takes for this host's. The peer's must only lead to the next source.
        throw hasCode(failure, "images.disk")
          ? new ImageError("images.unreachable", messageOf(failure))
          : failure;
      }
    };
  }

  /** The `result` of the response, or undefined if its body cannot be read. */
  async #post(peer: Peer, request: Pick<AgentRequest, "path" | "json" | "signal">): Promise<unknown> {
    const response = await this.#send(peer, { ...request, method: "POST" });
    return jsonOrNull(await readText(response, bytesMax).catch(() => null))?.result;
  }

  #send({ name, url, tls }: Peer, request: Omit<AgentRequest, "tls">): Promise<IncomingMessage> {
    return streamFromAgent(url, { ...request, tls, pass: this.#pass }).catch((error: unknown) => {
      throw imageError(name, error);
    });
  }
}

function imageError(peer: string, error: unknown): unknown {
  if (error instanceof TransportError)
    return new ImageError("images.unreachable", `cannot reach ${peer} (${error.reason})`);
  if (!(error instanceof StatusError)) return error;
  const { status, remoteMessage } = error;
  const code = error.remoteCode(statusOfImageError);
  if (code && remoteMessage !== undefined)
    return new ImageError(code, printable(remoteMessage.slice(0, 400)));
  return new ImageError("images.unreachable", `${peer} responded with status ${status}`);
}
