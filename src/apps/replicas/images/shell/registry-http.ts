/** One HTTP request to a registry or its token service: its certificates, redirects and brief retries. */
import type { IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { HttpClient, HttpError } from "../../../../host/outgoing/http-client.ts";
import { ImageError } from "../core/errors.ts";
import type { Endpoint } from "../core/registry-settings.ts";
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
  readonly #client: HttpClient;

  constructor(settings: HostSettings, silenceMs: number) {
    this.#settings = settings;
    this.#client = new HttpClient(settings.environment);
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
    const tls = { ...(await this.#settings.certificates(target.registry)), isInsecure: target.isInsecure };
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), this.#silenceMs * (isPatient ? 2 : 1));
    try {
      return await this.#client.send(url, {
        method,
        headers,
        tls,
        signal: AbortSignal.any([signal, silence.signal]),
      });
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof HttpError)) throw error;
      throw silence.signal.aborted ? stalled(target.registry) : unreachable(url, target, error);
    } finally {
      clearTimeout(timer);
    }
  }
}

export function checkedUrl(text: string, base: URL | undefined, { registry, isInsecure }: Endpoint): URL {
  const url = URL.parse(text, base?.href);
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isInsecure)) return url;
  throw new ImageError("images.unreachable", `${registry} refers to an address without HTTPS`);
}

function unreachable({ host }: URL, { registry }: Endpoint, { detail, message }: HttpError): ImageError {
  const problems = {
    "http.untrusted": `${registry} has no trusted certificate (${message}); put its CA in /etc/containers/certs.d/${registry}/ca.crt on the servers`,
    "http.not-tls": `${registry} does not speak HTTPS; mark it as insecure in /etc/containers/registries.conf on the servers`,
    "http.tls-settings": `a file in /etc/containers/certs.d/${registry} is not valid`,
    "http.proxy": `cannot reach ${host} (${message}); check HTTPS_PROXY and NO_PROXY on the servers`,
    "http.failed": `cannot reach ${host} (${message})`,
  };
  return new ImageError("images.unreachable", problems[detail.code]);
}
