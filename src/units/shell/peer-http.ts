/** PeerHttp over node:http, with connections kept. (The global fetch would do, and costs several megabytes at first use.) */
import { Agent } from "node:http";
import { AgentError } from "../../base/errors.ts";
import { securePool, startRequest } from "../../host/http-request.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { PassHolder, PeerHttp } from "./ports.ts";

/** Another agent did not answer, or answered with a refusal. */
export class PeerHttpError extends AgentError<{ code: "peer.failed"; url: string; status: number | null }> {
  override readonly name = "PeerHttpError";
}

type RequestOptions = Parameters<PeerHttp["request"]>[1];

const answerBytesMax = 64 * 1024 * 1024;

/** For one method. */
class Connections {
  readonly plain = new Agent({ keepAlive: true, maxSockets: 4 });
  readonly secure = securePool({ maxSockets: 4 });
}

export class NodePeerHttp implements PeerHttp {
  /** A new leader holds questions back until it has reports, so these must not queue behind questions. */
  readonly #connections = { GET: new Connections(), POST: new Connections() };
  readonly #tls: Dialing | undefined;
  readonly #pass: PassHolder;

  constructor(modules: { pass: PassHolder; tls?: Dialing }) {
    this.#tls = modules.tls;
    this.#pass = modules.pass;
  }

  async request(url: string, options: RequestOptions): Promise<unknown> {
    try {
      return await this.#request(url, options);
    } catch (error) {
      const isRefused = error instanceof PeerHttpError && error.detail.status === 401;
      if (!isRefused || !(await this.#pass.renew())) throw error;
      return this.#request(url, options);
    }
  }

  #request(url: string, options: RequestOptions): Promise<unknown> {
    const { method, body, timeoutMs } = options;
    const text = body === undefined ? undefined : JSON.stringify(body);
    const authorization = this.#pass.header();
    const headers = {
      ...(text === undefined ? {} : { "content-type": "application/json" }),
      ...(authorization === undefined ? {} : { authorization }),
    };
    const signal = AbortSignal.timeout(timeoutMs);
    return new Promise((resolve, reject) => {
      const fail = (problem: string, status: number | null, cause?: unknown): void => {
        reject(
          new PeerHttpError(`${method} ${url}: ${problem}`, { code: "peer.failed", url, status }, { cause }),
        );
      };
      const { origin, pathname, search, protocol } = new URL(url);
      const path = pathname + search;
      const { plain, secure } = this.#connections[method];
      const agent = protocol === "https:" ? secure : plain;
      const call = { path, method, headers, signal, agent, tls: this.#tls };
      const request = startRequest(origin, call, (response) => {
        const status = response.statusCode ?? 0;
        const chunks: Buffer[] = [];
        let size = 0;
        response.on("data", (chunk: Buffer) => {
          size += chunk.length;
          if (size > answerBytesMax) request.destroy(new Error("response is too large"));
          else chunks.push(chunk);
        });
        response.on("error", (error) => fail(error.message, status, error));
        response.on("end", () => {
          if (status < 200 || status > 299) return fail(`status ${status}`, status);
          try {
            resolve(JSON.parse(Buffer.concat(chunks).toString("utf8")));
          } catch (error) {
            fail("response is not valid JSON", status, error);
          }
        });
      });
      request.on("error", (error) => fail(signal.aborted ? "request timed out" : error.message, null, error));
      request.end(text);
    });
  }

  close(): void {
    for (const { plain, secure } of Object.values(this.#connections)) {
      plain.destroy();
      secure.destroy();
    }
  }
}
