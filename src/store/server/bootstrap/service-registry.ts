/** A discovery service such as discovery.etcd.io was: keys of etcd's v2 API below the URL of a token (etcd.md 14.9). */
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { withoutUserInfo } from "../../../base/secrets.ts";
import { clientTlsOptions } from "../../../host/tls/client-tls.ts";
import type { Registration, Registry } from "./registry.ts";

interface Node {
  readonly key: string;
  readonly value?: string;
  readonly createdIndex?: number;
  readonly nodes?: readonly Node[];
}

interface Answer {
  readonly status: number;
  /** The store's index, to wait from. */
  readonly index: number;
  readonly node: Node | undefined;
}

const answerMs = 10_000;
/** A thousand members with their URLs take less. */
const answerCharactersMax = 1 << 20;
/** Services close a connection on which nothing happens, some without a word. */
const waitMs = 60_000;

export class ServiceRegistry implements Registry {
  readonly place: string;
  readonly #url: string;
  readonly #tls: ConnectionOptions = clientTlsOptions({});
  #index = 0;

  /** `url` is that of the token, without a slash at its end. */
  constructor(url: string) {
    this.#url = url;
    this.place = withoutUserInfo(url);
  }

  async size(): Promise<string | null> {
    const { status, node } = await this.#ask("GET", "/_config/size");
    if (status === 404) return null;
    return node?.value ?? "";
  }

  async list(): Promise<readonly Registration[]> {
    const { index, node } = await this.#ask("GET", "");
    this.#index = index;
    return [...(node?.nodes ?? [])]
      .sort((one, other) => (one.createdIndex ?? 0) - (other.createdIndex ?? 0))
      .map(({ key, value = "" }) => ({ id: key.slice(key.lastIndexOf("/") + 1), text: value }))
      .filter(({ id }) => !id.startsWith("_"));
  }

  async register({ id, text: value }: Registration): Promise<boolean> {
    const body = new URLSearchParams({ value }).toString();
    const { status } = await this.#ask("PUT", `/${id}?prevExist=false`, { body });
    return status !== 412;
  }

  async changed(): Promise<void> {
    const query = `?wait=true&recursive=true&waitIndex=${this.#index + 1}`;
    await this.#ask("GET", query, { limitMs: waitMs }).catch((error: Error) => {
      if (error.name !== "TimeoutError" && error.name !== "AbortError") throw error;
    });
  }

  /** Rejects for an answer that is none of such a service. */
  async #ask(
    method: string,
    path: string,
    options: { readonly body?: string; readonly limitMs?: number } = {},
  ): Promise<Answer> {
    const url = new URL(this.#url + path);
    const send = url.protocol === "https:" ? httpsRequest : httpRequest;
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const signal = AbortSignal.timeout(options.limitMs ?? answerMs);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      send(url, {
        ...(url.protocol === "https:" && this.#tls),
        method,
        headers: options.body ? headers : {},
        agent: false,
        signal,
      })
        .on("response", resolve)
        .on("error", reject)
        .end(options.body);
    });
    const content = await textOf(response);
    const status = response.statusCode ?? 0;
    const known = [200, 201, 404, 412].includes(status);
    const parsed = known ? (JSON.parse(content || "{}") as { node?: Node }) : undefined;
    if (parsed === undefined) throw new Error(`unexpected HTTP status ${status}`);
    return { status, index: Number(response.headers["x-etcd-index"] ?? 0), node: parsed.node };
  }
}

async function textOf(response: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk;
    if (text.length > answerCharactersMax) throw new Error("discovery response is too large");
  }
  return text;
}
