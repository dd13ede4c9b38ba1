/** HTTP requests to servers outside the cluster. See docs/reference/configuration.md#outgoing-connections. */
import { lookup } from "node:dns/promises";
import type { IncomingMessage, RequestOptions } from "node:http";
import { isIP, type Socket } from "node:net";
import { unescape as percentDecoded } from "node:querystring";
import { connect as connectTls, createSecureContext, getCACertificates, type SecureContext } from "node:tls";
import { AgentError, errnoOf, messageOf } from "../../base/errors.ts";
import { agentVersion } from "../../base/version.ts";
import { hostAuthorities, hostAuthoritiesStamp } from "../tls/trust.ts";
import { connectToAny, firstRequest } from "./connect.ts";
import { proxyFor } from "./proxy-variables.ts";

export interface TlsSettings {
  /** Trusted besides the host's CAs. */
  readonly ca?: readonly string[];
  readonly ignoresHostCas?: boolean;
  /** Accepts any certificate. */
  readonly isInsecure?: boolean;
  readonly cert?: string;
  readonly key?: string;
}

export interface HttpRequest {
  readonly method?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | undefined;
  readonly tls?: TlsSettings;
  /** Connects to one of these, without a lookup or a proxy. */
  readonly addresses?: readonly string[] | undefined;
  /** Sent first on the connection. */
  readonly preamble?: string | undefined;
  readonly connectMs?: number;
  /** Also ends the response. */
  readonly signal: AbortSignal;
}

/** `http.tls-settings`: a given certificate or key cannot be used. */
type Code = "http.failed" | "http.proxy" | "http.untrusted" | "http.not-tls" | "http.tls-settings";

/** Its message is an errno or a short phrase. It never has a URL or a password, or text from the server. */
export class HttpError extends AgentError<{ readonly code: Code }> {
  override readonly name = "HttpError";
  constructor(code: Code, message: string) {
    super(message, { code });
  }
}

const userAgent = `argosy/${agentVersion}`;
const contextsMax = 2;

export class HttpClient {
  readonly #environment: NodeJS.ProcessEnv;
  /** Parsing the host's CAs takes tens of milliseconds. */
  readonly #contexts = new Map<string, SecureContext>();

  constructor(environment: NodeJS.ProcessEnv = process.env) {
    this.#environment = environment;
  }

  usesProxy(url: URL): boolean {
    return proxyFor(url, this.#environment) !== undefined;
  }

  /** Resolves for every status, and follows no redirect. Read or destroy the response. Rejects with HttpError, also after an abort. */
  async send(url: URL, request: HttpRequest): Promise<IncomingMessage> {
    const { method, body, signal } = request;
    const proxy = request.addresses ? undefined : proxyFor(url, this.#environment);
    let socket: Socket | undefined;
    try {
      socket = proxy ? await this.#throughProxy(proxy, url, signal) : await connectTo(url, request);
      if (request.preamble) socket.write(request.preamble);
      socket = this.#secured(socket, url, request.tls ?? {});
      const isForwarded = proxy !== undefined && url.protocol === "http:";
      const headers = {
        Host: url.host,
        "User-Agent": userAgent,
        Accept: "*/*",
        ...loginOf(url, "Authorization"),
        ...(isForwarded && loginOf(new URL(proxy), "Proxy-Authorization")),
        ...request.headers,
      };
      const path = (isForwarded ? url.origin : "") + url.pathname + url.search;
      return await exchange(socket, { method, path, headers, signal }, body);
    } catch (error) {
      socket?.destroy();
      throw classified(error);
    }
  }

  /** A tunnel for HTTPS, and otherwise the connection to the proxy. */
  async #throughProxy(variable: string, url: URL, signal: AbortSignal): Promise<Socket> {
    const proxy = URL.parse(variable);
    if (!proxy || !["http:", "https:"].includes(proxy.protocol))
      throw new HttpError("http.proxy", "the proxy variable is not an http:// or https:// URL");
    // A part of the password would be taken for the host name, and appear in errors.
    if ((proxy.pathname + proxy.search + proxy.hash).includes("@"))
      throw new HttpError("http.proxy", "the password in the proxy variable is not percent-encoded");
    try {
      const socket = this.#secured(await connectTo(proxy, { signal }), proxy, {});
      if (url.protocol === "http:") return socket;
      const path = `${url.hostname}:${portOf(url)}`;
      const headers = {
        Host: path,
        "User-Agent": userAgent,
        Connection: "keep-alive",
        ...loginOf(proxy, "Proxy-Authorization"),
      };
      const { statusCode = 0 } = await exchange(socket, { method: "CONNECT", path, headers, signal });
      if (statusCode >= 200 && statusCode < 300) return socket;
      socket.destroy();
      throw new HttpError("http.proxy", `status ${statusCode}`);
    } catch (error) {
      throw new HttpError("http.proxy", `${classified(error).message} from the proxy ${proxy.host}`);
    }
  }

  #secured(socket: Socket, url: URL, tls: TlsSettings): Socket {
    if (url.protocol !== "https:") return socket;
    const host = hostOf(url);
    return connectTls({
      socket,
      host,
      ...(!isIP(host) && { servername: host.replace(/\.$/, "") }),
      secureContext: this.#context(tls),
      rejectUnauthorized: !tls.isInsecure,
    }).on("error", () => socket.destroy());
  }

  #context(tls: TlsSettings): SecureContext {
    const { ca = [], ignoresHostCas, isInsecure, ...client } = tls;
    const key = JSON.stringify([tls, hostAuthoritiesStamp(this.#environment)]);
    const known = this.#contexts.get(key);
    if (known) return known;
    // Node's default list has the public CAs and NODE_EXTRA_CA_CERTS.
    const others =
      ignoresHostCas || isInsecure ? [] : [...hostAuthorities(this.#environment), ...getCACertificates()];
    try {
      const context = createSecureContext({
        ca: [...ca, ...others],
        allowPartialTrustChain: true,
        ...client,
      });
      if (this.#contexts.size >= contextsMax) this.#contexts.clear();
      this.#contexts.set(key, context);
      return context;
    } catch {
      throw new HttpError("http.tls-settings", "invalid certificate or key");
    }
  }
}

/** Null if it is longer. Rejects with HttpError. */
export async function readBody(response: IncomingMessage, bytesMax: number): Promise<Buffer | null> {
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of response) {
      size += chunk.length;
      if (size > bytesMax) return null;
      chunks.push(chunk);
    }
  } catch (error) {
    throw classified(error);
  }
  return Buffer.concat(chunks);
}

async function connectTo(url: URL, { addresses, connectMs, signal }: HttpRequest): Promise<Socket> {
  const limit = connectMs ? AbortSignal.any([signal, AbortSignal.timeout(connectMs)]) : signal;
  return connectToAny(addresses ?? (await addressesOf(hostOf(url), limit)), portOf(url), limit);
}

/** getaddrinfo(3) cannot be cancelled, so an abort only ends the wait. */
function addressesOf(host: string, signal: AbortSignal): Promise<string[]> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<string[]>();
  const abort = (): void => reject(signal.reason);
  signal.addEventListener("abort", abort);
  lookup(host, { all: true }).then((found) => resolve(found.map(({ address }) => address)), reject);
  return promise.finally(() => signal.removeEventListener("abort", abort));
}

function exchange(socket: Socket, options: RequestOptions, body?: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    firstRequest(socket, options)
      .on("response", resolve)
      .on("connect", resolve)
      .on("error", reject)
      // Node emits no error for a response that switches protocols.
      .on("close", () => reject(new HttpError("http.failed", "ECONNRESET")))
      .end(body);
  });
}

function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

function portOf(url: URL): number {
  return Number(url.port || (url.protocol === "https:" ? 443 : 80));
}

function loginOf({ username, password }: URL, header: string): Record<string, string> {
  const login = Buffer.from(percentDecoded(`${username}:${password}`)).toString("base64");
  return username || password ? { [header]: `Basic ${login}` } : {};
}

function classified(error: unknown): HttpError {
  if (error instanceof HttpError) return error;
  if (error instanceof Error && ["AbortError", "TimeoutError"].includes(error.name))
    return new HttpError("http.failed", "ETIMEDOUT");
  const errno = errnoOf(error) ?? "ECONNRESET";
  if (/certificate/i.test(messageOf(error))) return new HttpError("http.untrusted", errno);
  return new HttpError(
    errno === "EPROTO" || errno.startsWith("ERR_SSL") ? "http.not-tls" : "http.failed",
    errno,
  );
}
