/** One HTTP request to a registry or its token service: certificates, proxies, redirects and brief retries. */
import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { ImageError } from "../core/errors.ts";
import type { Endpoint } from "../core/registry-settings.ts";
import { digestOf } from "./content-store.ts";
import type { HostSettings } from "./host-settings.ts";
import { stalled } from "./transfer.ts";

export interface Request {
  readonly method?: "HEAD";
  readonly headers?: Readonly<Record<string, string>>;
  /** For a layer. No deploy command waits for it, and a pull-through cache may fetch all of it before it responds. */
  readonly isPatient?: boolean;
  readonly signal: AbortSignal;
}

const redirectsMax = 5;
const retryDelaysMs = [300, 1000];
/** Two waits must end before a host gives up on this server. */
const retryAfterMsMax = { brief: 3000, patient: 25_000 } as const;

/** Methods reject with ImageError, or with the reason of their signal. */
export class RegistryHttp {
  readonly #settings: HostSettings;
  readonly #silenceMs: number;
  /** Parsing a bundle of CAs takes tens of milliseconds. */
  #context: { readonly key: string; readonly value: SecureContext } | null = null;

  constructor(settings: HostSettings, silenceMs: number) {
    this.#settings = settings;
    this.#silenceMs = silenceMs;
  }

  /** Follows redirects, and repeats a request that the server is too busy for. `authorization` goes only to the first origin. */
  async follow(
    first: URL,
    target: Endpoint,
    authorization: string | undefined,
    request: Request,
  ): Promise<{ response: IncomingMessage; isRedirected: boolean }> {
    let [url, redirects, retries] = [first, 0, 0];
    for (;;) {
      const headers = {
        ...request.headers,
        ...(authorization && url.origin === first.origin && { authorization }),
      };
      const response = await this.#send(url, target, { ...request, headers });
      const {
        statusCode = 0,
        headers: { location, "retry-after": retryAfter },
      } = response;
      const delayMs = Math.max(
        retryDelaysMs[retries] ?? Number.POSITIVE_INFINITY,
        Number(retryAfter) * 1000 || 0,
      );
      if ([301, 302, 303, 307, 308].includes(statusCode) && location) {
        response.destroy();
        if (++redirects > redirectsMax)
          throw new ImageError("images.invalid", `${target.registry} redirects too often`);
        url = checkedUrl(location, url, target);
      } else if (
        [429, 502, 503, 504].includes(statusCode) &&
        delayMs <= retryAfterMsMax[request.isPatient ? "patient" : "brief"]
      ) {
        response.destroy();
        retries++;
        await sleep(delayMs, null, { signal: request.signal });
      } else return { response, isRedirected: url.origin !== first.origin };
    }
  }

  async #send(
    url: URL,
    target: Endpoint,
    { method, headers, isPatient, signal }: Request,
  ): Promise<IncomingMessage> {
    const isSecure = url.protocol === "https:";
    const proxy = this.#settings.proxyFor(url);
    const silenceMs = this.#silenceMs * (isPatient ? 2 : 1);
    const tls = isSecure && {
      secureContext: await this.#secureContext(target),
      rejectUnauthorized: !target.isInsecure,
    };
    // `timeout` closes the connection to a proxy that does not respond to CONNECT.
    const options = { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy }, timeout: 2 * silenceMs };
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), silenceMs);
    const ended = AbortSignal.any([signal, silence.signal]);
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    // Node reports an abort only once the request has a socket, which a proxy can delay.
    ended.addEventListener("abort", reject);
    try {
      ended.throwIfAborted();
      const agent = tls ? new HttpsAgent({ ...options, ...tls }) : new HttpAgent(options);
      const request = { method, agent, signal: ended, headers: { "user-agent": "argosy", ...headers } };
      const outgoing = (isSecure ? httpsRequest : httpRequest)(url, request);
      outgoing.on("response", resolve).on("error", reject).end();
      // Node emits no error for a response that switches protocols.
      outgoing.on("close", () => reject(new Error("no response")));
      return await promise;
    } catch (error) {
      signal.throwIfAborted();
      throw silence.signal.aborted
        ? stalled(target.registry)
        : unreachable(proxy ? `${url.host} through the proxy` : url.host, target, error);
    } finally {
      clearTimeout(timer);
      ended.removeEventListener("abort", reject);
    }
  }

  async #secureContext({ registry }: Endpoint): Promise<SecureContext> {
    const { ca, ...client } = await this.#settings.certificates(registry);
    const key = digestOf(Buffer.from(JSON.stringify([ca, client])));
    try {
      if (this.#context?.key !== key)
        this.#context = { key, value: createSecureContext({ ca: [...ca, ...rootCertificates], ...client }) };
      return this.#context.value;
    } catch {
      throw new ImageError(
        "images.unreachable",
        `a file in /etc/containers/certs.d/${registry} is not valid`,
      );
    }
  }
}

export function checkedUrl(text: string, base: URL | undefined, { registry, isInsecure }: Endpoint): URL {
  const url = URL.parse(text, base?.href);
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isInsecure)) return url;
  throw new ImageError("images.unreachable", `${registry} refers to an address without HTTPS`);
}

function unreachable(route: string, { registry }: Endpoint, error: unknown): ImageError {
  const errno = errnoOf(error) ?? "no response";
  const problem = /certificate/i.test(messageOf(error))
    ? `${registry} has no trusted certificate (${errno}); put its CA in /etc/containers/certs.d/${registry}/ca.crt on the servers`
    : errno === "EPROTO" || errno.startsWith("ERR_SSL")
      ? `${registry} does not speak HTTPS; mark it as insecure in /etc/containers/registries.conf on the servers`
      : `cannot reach ${route} (${errno})`;
  return new ImageError("images.unreachable", problem);
}
