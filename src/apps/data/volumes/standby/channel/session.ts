/** The called side of one WebSocket from another host. */
import { PassThrough } from "node:stream";
import type { WebSocket } from "ws";
import { isObject, jsonOrNull } from "../../../../../base/json.ts";
import { unavailable } from "../../../../../cluster/records/core/service-error.ts";
import { asServiceError } from "../../host/respond.ts";
import { type CalleeMessage, channelLimits, heartbeatMs, type Serve } from "./messages.ts";

/** A caller that sends none of its data for this many heartbeats is gone. */
const inputSilenceMax = 30;
const inputBufferBytes = 256 * 1024;
/** A caller that has left this much unread is not reading. */
const unsentBytesMax = 256 * 1024;

export class Session {
  readonly #socket: WebSocket;
  readonly #serve: Serve;
  readonly #closed = new AbortController();
  #running = 0;
  #heartbeat: NodeJS.Timeout | undefined;
  #input: PassThrough | null = null;
  #inputSilence = 0;

  constructor(socket: WebSocket, serve: Serve) {
    this.#socket = socket;
    this.#serve = serve;
    socket
      .on("message", (data, isBinary) =>
        isBinary ? this.#receiveData(data as Buffer) : this.#receive(`${data}`),
      )
      .on("error", () => {})
      .on("close", () => {
        const error = unavailable("the caller has closed the connection");
        clearInterval(this.#heartbeat);
        this.#closed.abort(error);
        this.#input?.destroy(error);
      });
  }

  #receive(text: string): void {
    const message: unknown = jsonOrNull(text);
    const { id, method, request, hasInput, isEnd } = (isObject(message) ? message : {}) as Record<
      string,
      unknown
    >;
    const isAllowed = this.#running < channelLimits.calls && !(hasInput && this.#input);
    if (isEnd === true) this.#endInput()?.end();
    else if (typeof id !== "number" || typeof method !== "string" || !isAllowed) this.#socket.terminate();
    else void this.#run(id, method, request, hasInput ? this.#beginInput() : undefined);
  }

  async #run(id: number, method: string, request: unknown, input: PassThrough | undefined): Promise<void> {
    this.#running++;
    this.#heartbeat ??= setInterval(() => this.#beat(), heartbeatMs);
    try {
      this.#send({ id, result: await this.#serve(method, request, { signal: this.#closed.signal, input }) });
    } catch (error) {
      const { code, message } = asServiceError(error);
      this.#send({ id, error: { code, message } });
    }
    if (input && input === this.#input) this.#endInput()?.destroy();
    if (--this.#running > 0) return;
    clearInterval(this.#heartbeat);
    this.#heartbeat = undefined;
  }

  #beginInput(): PassThrough {
    this.#inputSilence = 0;
    this.#input = new PassThrough({ highWaterMark: inputBufferBytes })
      .on("error", () => {})
      .on("drain", () => this.#socket.resume());
    return this.#input;
  }

  #endInput(): PassThrough | null {
    const input = this.#input;
    this.#input = null;
    this.#socket.resume();
    return input;
  }

  /** The data of a call that has failed already is dropped. */
  #receiveData(bytes: Buffer): void {
    this.#inputSilence = 0;
    if (this.#input?.write(bytes) === false) this.#socket.pause();
  }

  #beat(): void {
    if (this.#input && !this.#socket.isPaused && ++this.#inputSilence >= inputSilenceMax)
      this.#socket.terminate();
    else this.#send({});
  }

  #send(message: CalleeMessage): void {
    if (this.#socket.bufferedAmount > unsentBytesMax) this.#socket.terminate();
    else this.#socket.send(JSON.stringify(message));
  }
}
