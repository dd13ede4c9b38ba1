/** The calling side of one WebSocket to another host. */
import { WebSocket } from "ws";
import { errnoOf, messageOf } from "../../../../../base/errors.ts";
import { jsonOrNull } from "../../../../../base/json.ts";
import { ServiceError, unavailable } from "../../../../../cluster/records/core/service-error.ts";
import type { AgentHost } from "../../../../../host/agent-client.ts";
import { remoteError } from "../../shell/host-calls.ts";
import {
  type CalleeMessage,
  type CallerMessage,
  channelLimits,
  channelPath,
  heartbeatMs,
  socketOptions,
} from "./messages.ts";

/** Produces the data of a call. `write` resolves when the connection is ready for more. */
export type Upload = (write: (bytes: Buffer) => Promise<void>, signal: AbortSignal) => Promise<unknown>;

export interface Outgoing {
  readonly method: string;
  readonly request: unknown;
  readonly signal: AbortSignal;
  readonly upload?: Upload | undefined;
}

/** In heartbeats, which are counted and not timed, so that a blocked event loop on this side ends no call. */
const silenceMax = 4;

export class Connection {
  readonly #socket: WebSocket;
  readonly #opened = Promise.withResolvers<void>();
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  #silence = 0;
  #watchdog: NodeJS.Timeout | undefined;
  #isRetired = false;

  /** Throws if the host has no usable URL, or if this host's TLS files cannot be read. */
  constructor({ url = "", machineId, tls }: AgentHost) {
    if (!/^https?:\/\//.test(url)) throw unavailable("it advertises no http or https client URL");
    this.#socket = new WebSocket(new URL(`${channelPath}?machine=${encodeURIComponent(machineId)}`, url), {
      ...(url.startsWith("https:") && (tls() as object)),
      ...socketOptions,
      // A mask protects proxies from a web page's chosen bytes (RFC 6455, 10.3). With zeros, both ends skip the work.
      generateMask: (mask) => void mask.fill(0),
    });
    this.#socket
      .on("open", this.#opened.resolve)
      .on("message", (data) => this.#receive(jsonOrNull(data.toString()) ?? {}))
      .on("error", (error) => this.close(`cannot reach ${url} (${errnoOf(error) ?? messageOf(error)})`))
      .on("close", () => this.close("the connection was closed"));
  }

  get isUsable(): boolean {
    return !this.#isRetired;
  }

  get isIdle(): boolean {
    return this.#calls.size === 0;
  }

  /** The result is not validated. Only one call at a time may have an upload. */
  async call({ method, request, signal, upload }: Outgoing): Promise<unknown> {
    signal.throwIfAborted();
    if (this.#calls.size >= channelLimits.calls)
      throw new ServiceError("services.busy", "too many calls are waiting for it; try again later");
    const id = ++this.#lastId;
    const response = Promise.withResolvers<unknown>();
    // After a partition, TCP may wait for minutes before it sends again. Later calls therefore get a new connection.
    const abandon = (reason: unknown): void => {
      if (this.#calls.has(id)) this.#isRetired = true;
      response.reject(reason);
    };
    const abort = (): void => abandon(signal.reason);
    signal.addEventListener("abort", abort);
    this.#calls.set(id, response);
    this.#watchdog ??= setInterval(() => this.#checkSilence(), heartbeatMs);
    const uploading = upload && new AbortController();
    const send = async (): Promise<void> => {
      if (!this.#calls.has(id)) return;
      this.#send({ id, method, request, ...(upload && { hasInput: true }) });
      if (!upload || !uploading) return;
      await upload((bytes) => this.#write(bytes, uploading.signal), uploading.signal);
      if (this.#calls.has(id)) this.#send({ id, isEnd: true });
    };
    this.#opened.promise.then(send).catch(abandon);
    try {
      return await response.promise;
    } catch (error) {
      // The rest of its data may still be on its way.
      if (upload) this.#isRetired = true;
      throw error;
    } finally {
      signal.removeEventListener("abort", abort);
      uploading?.abort();
      this.#forget(id);
    }
  }

  /** Rejects the calls that are under way. */
  close(problem: string): void {
    this.#isRetired = true;
    for (const { reject } of this.#calls.values()) reject(unavailable(problem));
    this.#socket.terminate();
  }

  #send(message: CallerMessage): void {
    this.#socket.send(JSON.stringify(message));
  }

  async #write(bytes: Buffer, signal: AbortSignal): Promise<void> {
    for (let at = 0; at < bytes.length; at += channelLimits.messageBytes) {
      signal.throwIfAborted();
      const chunk = bytes.subarray(at, at + channelLimits.messageBytes);
      await new Promise((resolve) => this.#socket.send(chunk, resolve));
    }
  }

  #receive({ id, result, error }: CalleeMessage): void {
    this.#silence = 0;
    const response = id === undefined ? undefined : this.#calls.get(id);
    if (error) response?.reject(remoteError(error));
    else response?.resolve(result);
  }

  #checkSilence(): void {
    if (++this.#silence >= silenceMax) this.close("it does not respond; check the host with agent status");
  }

  #forget(id: number): void {
    this.#calls.delete(id);
    if (this.#calls.size > 0) return;
    clearInterval(this.#watchdog);
    this.#watchdog = undefined;
    this.#silence = 0;
    if (this.#isRetired) this.#socket.terminate();
  }
}
