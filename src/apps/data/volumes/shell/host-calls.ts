/** Calls the long-running internal routes of other agents. The serving side is host/respond.ts. */
import type { IncomingMessage } from "node:http";
import { addAbortSignal } from "node:stream";
import { unlessAgentError } from "../../../../base/errors.ts";
import { printable } from "../../../../base/printable.ts";
import {
  ServiceError,
  type ServiceErrorCode,
  statusOfServiceError,
  unavailable,
} from "../../../../cluster/records/core/service-error.ts";
import {
  type AgentHost,
  type PassHolder,
  StatusError,
  streamFromAgent,
  TransportError,
} from "../../../../host/agent-client.ts";
import type { KeptConnections } from "../../../../host/kept-connections.ts";
import { defaultTiming, FrameWriter, malformed, readFrames, type Timing } from "../host/frames.ts";
import type { Call } from "../host/respond.ts";

export interface HostCallsModules {
  readonly hosts: () => Promise<readonly AgentHost[]>;
  /** Names a machine that `hosts` lacks. */
  readonly nameOf?: (machine: string) => string;
  readonly pass: PassHolder;
  readonly kept: KeptConnections;
  readonly timing?: Timing;
}

export interface HostCall extends Call {
  /** The call is frequent, has no input, and may be performed twice. It uses a kept connection. */
  readonly isRoutine?: boolean;
}

interface Outgoing {
  readonly path: string;
  readonly json: unknown;
  readonly hasInput: boolean;
  readonly isRoutine: boolean;
  readonly signal: AbortSignal;
}

const messageLengthMax = 500;
/** A host sends its headers at once. A kept connection that is silent for this long may have died unnoticed, so a new one is tried. */
const keptSilenceMs = 1000;

export class HostCalls {
  readonly #modules: HostCallsModules;
  readonly #timing: Timing;

  constructor(modules: HostCallsModules) {
    this.#modules = modules;
    this.#timing = modules.timing ?? defaultTiming;
  }

  /**
   * POSTs `json`, or else the call's input, and adds `machine` to the query. The result is not validated. Rejects with a ServiceError that
   * names the host, with the signal's reason, or with the error of the call's `input` or `write`.
   */
  async run(machine: string, path: string, json: unknown, call: HostCall): Promise<unknown> {
    const host = (await this.#modules.hosts()).find(({ machineId }) => machineId === machine);
    if (!host)
      throw new ServiceError(
        "services.not-found",
        `machine ${this.#modules.nameOf?.(machine) ?? machine} is not in the cluster; see agent machine list`,
      );
    const ended = new AbortController();
    const signal = AbortSignal.any([call.signal, ended.signal]);
    const target = `${path}${path.includes("?") ? "&" : "?"}machine=${encodeURIComponent(machine)}`;
    try {
      const { response, upload } = await this.#connect(host, {
        path: target,
        json,
        hasInput: !!call.input,
        isRoutine: !!call.isRoutine,
        signal,
      });
      response.on("error", () => {});
      if (upload && call.input)
        pump(call.input, upload).catch((error) => upload.signal.aborted || ended.abort(error));
      for await (const frame of readFrames(response, this.#timing)) {
        signal.throwIfAborted();
        if (frame.type === "result") {
          if (call.isRoutine) await endOf(response);
          return frame.value;
        }
        if (frame.type === "error") throw remoteError(frame.value);
        if (frame.type === "data") await call.write?.(frame.bytes).catch((error) => ended.abort(error));
        else if (Number.isSafeInteger(frame.value) && (frame.value as number) > 0)
          call.progress?.(frame.value as number);
      }
      throw malformed();
    } catch (error) {
      signal.throwIfAborted();
      throw onHost(host.name, error);
    } finally {
      ended.abort();
    }
  }

  /** No input is read before the host has accepted the request, so it can be repeated with a new token. */
  async #connect(
    { url, tls }: AgentHost,
    { path, json, hasInput, isRoutine, signal }: Outgoing,
  ): Promise<{ response: IncomingMessage; upload: FrameWriter | null }> {
    if (url === undefined || !/^https?:\/\//.test(url))
      throw unavailable("it advertises no http or https client URL");
    const request = {
      method: "POST",
      path,
      tls,
      pass: this.#modules.pass,
      timeoutMs: this.#timing.silenceMs,
      signal,
    } as const;
    if (isRoutine) {
      const pool = this.#modules.kept.poolFor(url);
      const kept = { ...request, json, pool, timeoutMs: keptSilenceMs };
      const response = await unlessAgentError(streamFromAgent(url, kept));
      if (response) return { response, upload: null };
      signal.throwIfAborted();
    }
    for (let attempt = 1; ; attempt++) {
      const upload = hasInput ? new FrameWriter(this.#timing) : null;
      const body = upload ? { stream: addAbortSignal(signal, upload.stream) } : { json };
      try {
        return { response: await streamFromAgent(url, { ...request, ...body }), upload };
      } catch (error) {
        upload?.stream.destroy();
        if (error instanceof TransportError)
          throw unavailable(`cannot reach ${url} (${error.reason}); check the host with agent status`);
        if (!(error instanceof StatusError)) throw error;
        if (error.status !== 401 || attempt > 1) throw rejection(error);
      }
    }
  }
}

/** Only a connection whose response has ended is kept. */
async function endOf(response: IncomingMessage): Promise<void> {
  if (response.closed) return;
  const timer = setTimeout(() => response.destroy(), keptSilenceMs);
  await new Promise((resolve) => response.once("close", resolve).resume());
  clearTimeout(timer);
}

async function pump(input: AsyncIterable<Buffer>, upload: FrameWriter): Promise<void> {
  for await (const bytes of input) await upload.write(bytes);
  upload.send("result", null);
  upload.stream.end();
}

/** Adds the host's name, unless the error is from a call that this host made in turn. */
export function onHost(name: string, error: unknown): unknown {
  if (!(error instanceof ServiceError) || /^host \S+: /.test(error.message)) return error;
  return new ServiceError(error.detail.code, `host ${name}: ${error.message}`);
}

export function remoteError(value: unknown): ServiceError {
  const { code, message } = (value ?? {}) as { code?: unknown; message?: unknown };
  if (typeof message !== "string") return malformed();
  const isKnown = typeof code === "string" && Object.hasOwn(statusOfServiceError, code);
  return new ServiceError(
    isKnown ? (code as ServiceErrorCode) : "services.unavailable",
    printable(message.slice(0, messageLengthMax)),
  );
}

function rejection({ status, body }: StatusError): ServiceError {
  return body === null ? unavailable(`it responded with status ${status}`) : remoteError(body.error);
}
