/** The pulling side of the OCI distribution specification, with Basic logins and Docker's token flow. */
import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { type ImageName, isDigest } from "../../spec/image.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import { mediaTypes } from "../core/manifest.ts";
import { type Endpoint, type Login, parseChallenge } from "../core/registry-settings.ts";
import { digestOf, mismatch, readDocument } from "./content-store.ts";
import type { HostSettings } from "./host-settings.ts";
import { type Body, bodyOf, rangeHeader, type Source, stalled, stallMs } from "./transfer.ts";

export interface RegistryModules {
  readonly settings: HostSettings;
  /** The cluster's login for a registry. */
  readonly loginFor: (registry: string) => Promise<Login | null>;
  readonly silenceMs?: number;
}

interface Request {
  readonly method?: "HEAD";
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

interface Target extends Endpoint {
  readonly login: Login | null;
}

const redirectsMax = 5;
const retryDelaysMs = [300, 1000];
const retryAfterMsMax = 3000;
const tokensMax = 256;
const accept = Object.values(mediaTypes).join(", ");

/** Methods reject with ImageError, or with the reason of their signal. */
export class RegistryClient {
  readonly #modules: RegistryModules;
  readonly #silenceMs: number;
  /** By repository and login. An expired one is replaced after its 401. */
  readonly #authorizations = new Map<string, string>();
  /** Parsing a bundle of CAs takes tens of milliseconds. */
  #context: { readonly key: string; readonly value: SecureContext } | null = null;

  constructor(modules: RegistryModules) {
    this.#modules = modules;
    this.#silenceMs = modules.silenceMs ?? stallMs.registry;
  }

  /** What a name refers to now. Docker Hub does not count a HEAD as a pull, so `bytes` is null if `isStored` knows the digest. */
  async resolve(
    name: ImageName,
    isStored: (digest: string) => Promise<boolean>,
    signal: AbortSignal,
  ): Promise<{ digest: string; bytes: Buffer | null }> {
    const [path, headers] = [`manifests/${name.reference}`, { accept }];
    return this.#first(name, async (target) => {
      const head = (await this.#authorized(target, path, { method: "HEAD", headers, signal })).resume();
      const announced = head.statusCode === 200 && head.headers["docker-content-digest"];
      const isExpected = isDigest(announced) && (!isDigest(name.reference) || announced === name.reference);
      if (isExpected && (await isStored(announced))) return { digest: announced, bytes: null };
      if (head.statusCode === 429 || head.statusCode === 503) throw rejection(head, target);
      const response = await this.#get(target, path, { headers, signal });
      const bytes = await readDocument(this.#body(response, target).chunks);
      const expected = isDigest(name.reference) ? name.reference : response.headers["docker-content-digest"];
      // The digest of a signed schema 1 manifest is not that of its bytes. The parser rejects it with a better message.
      const isSigned = response.headers["content-type"]?.includes("prettyjws");
      if (isDigest(expected) && expected !== digestOf(bytes) && !isSigned) throw mismatch(expected);
      return { digest: digestOf(bytes), bytes };
    });
  }

  /** For each mirror, and for the registry itself. `name.reference` is a digest. */
  async *sources(name: ImageName, kind: "manifests" | "blobs"): AsyncGenerator<Source> {
    for (const target of await this.#targets(name))
      yield async (offset, signal) => {
        const headers = kind === "manifests" ? { accept } : rangeHeader(offset);
        return this.#body(await this.#get(target, `${kind}/${name.reference}`, { headers, signal }), target);
      };
  }

  /** Resolves if the registry accepts the login. */
  async checkLogin(registry: string, login: Login, signal: AbortSignal): Promise<void> {
    const endpoint = (await this.#modules.settings.endpoints({ registry, repository: "", reference: "" })).at(
      -1,
    )!;
    const target = { registry, repository: "", isInsecure: endpoint.isInsecure, login };
    const response = (await this.#authorized(target, "", { signal })).resume();
    if (response.statusCode === 404)
      throw new ImageError("images.invalid", `${registry} is not an image registry`);
    if (response.statusCode !== 200) throw rejection(response, target);
  }

  async #targets(name: ImageName): Promise<Target[]> {
    const { settings, loginFor } = this.#modules;
    const targets: Target[] = [];
    for (const endpoint of await settings.endpoints(name)) {
      const login = (await loginFor(endpoint.registry)) ?? (await settings.login(endpoint))?.login ?? null;
      targets.push({ ...endpoint, login: login === "podman" ? null : login });
    }
    return targets;
  }

  async #first<Result>(name: ImageName, attempt: (target: Target) => Promise<Result>): Promise<Result> {
    const targets = await this.#targets(name);
    for (const mirror of targets.slice(0, -1)) {
      try {
        return await attempt(mirror);
      } catch (error) {
        if (!(error instanceof ImageError)) throw error;
      }
    }
    return attempt(targets.at(-1)!);
  }

  #body(response: IncomingMessage, { registry }: Endpoint): Body {
    return bodyOf(response, registry, this.#silenceMs);
  }

  async #get(target: Target, path: string, request: Request): Promise<IncomingMessage> {
    const response = await this.#authorized(target, path, request);
    if (response.statusCode === 200 || response.statusCode === 206) return response;
    throw rejection(response.destroy(), target);
  }

  async #authorized(target: Target, path: string, request: Request): Promise<IncomingMessage> {
    const host = target.registry === "docker.io" ? "registry-1.docker.io" : target.registry;
    let url = URL.parse(`https://${host}/v2/${target.repository && `${target.repository}/`}${path}`);
    if (!url) throw new ImageError("images.invalid", `${target.registry} is not a valid host name`);
    const key = JSON.stringify(target);
    const send = (): Promise<{ response: IncomingMessage; origin: string }> =>
      this.#follow(url!, target, this.#authorizations.get(key), request);
    let { response, origin } = await send().catch((error: unknown) => {
      if (!target.isInsecure || !hasCode(error, "images.unreachable")) throw error;
      url = new URL(`http://${host}${url!.pathname}`);
      return send();
    });
    const challenge =
      response.statusCode === 401 && parseChallenge(response.headers["www-authenticate"] ?? "");
    // A host that the registry redirects to must not be able to ask for the login.
    if (!challenge || origin !== url.origin) return response;
    response.destroy();
    const basic =
      target.login &&
      `Basic ${Buffer.from(`${target.login.username}:${target.login.password}`).toString("base64")}`;
    const authorization =
      challenge.scheme === "basic" ? basic : await this.#token(challenge, target, basic, request.signal);
    if (!authorization) return response;
    if (this.#authorizations.size >= tokensMax) this.#authorizations.clear();
    this.#authorizations.set(key, authorization);
    ({ response } = await send());
    return response;
  }

  async #token(
    { realm, service }: { realm: string; service?: string },
    target: Target,
    basic: string | null,
    signal: AbortSignal,
  ): Promise<string> {
    const url = checkedUrl(realm, undefined, target);
    if (service) url.searchParams.set("service", service);
    if (target.repository) url.searchParams.set("scope", `repository:${target.repository}:pull`);
    if (target.login) url.searchParams.set("account", target.login.username);
    const { response } = await this.#follow(url, target, basic ?? undefined, { signal });
    if (response.statusCode !== 200) throw rejection(response.destroy(), target);
    const token = tokenIn(await readDocument(this.#body(response, target).chunks));
    if (token) return `Bearer ${token}`;
    throw new ImageError("images.unauthorized", `the token service of ${target.registry} returned no token`);
  }

  /** Follows redirects, and repeats a request that the server is too busy for. `authorization` goes only to the first origin. */
  async #follow(
    first: URL,
    target: Target,
    authorization: string | undefined,
    request: Request,
  ): Promise<{ response: IncomingMessage; origin: string }> {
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
      } else if ([429, 502, 503, 504].includes(statusCode) && delayMs <= retryAfterMsMax) {
        response.destroy();
        retries++;
        await sleep(delayMs, null, { signal: request.signal });
      } else return { response, origin: url.origin };
    }
  }

  async #send(url: URL, target: Target, { method, headers, signal }: Request): Promise<IncomingMessage> {
    const isSecure = url.protocol === "https:";
    const proxyEnv = this.#modules.settings.proxies();
    const tls = isSecure && {
      secureContext: await this.#secureContext(target),
      rejectUnauthorized: !target.isInsecure,
    };
    // `timeout` closes the connection to a proxy that does not respond to CONNECT.
    const options = { proxyEnv, timeout: 2 * this.#silenceMs };
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), this.#silenceMs);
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
      throw silence.signal.aborted ? stalled(target.registry) : unreachable(url, target, error);
    } finally {
      clearTimeout(timer);
      ended.removeEventListener("abort", reject);
    }
  }

  async #secureContext({ registry }: Endpoint): Promise<SecureContext> {
    const { ca, ...client } = await this.#modules.settings.certificates(registry);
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

function tokenIn(body: Buffer): string | null {
  try {
    const { token, access_token } = JSON.parse(body.toString());
    return /^[!-~]{1,65536}$/.exec(token || access_token || "")?.[0] ?? null;
  } catch {
    return null;
  }
}

function checkedUrl(text: string, base: URL | undefined, { registry, isInsecure }: Endpoint): URL {
  const url = URL.parse(text, base?.href);
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isInsecure)) return url;
  throw new ImageError("images.unreachable", `${registry} refers to an address without HTTPS`);
}

function rejection({ statusCode = 0 }: IncomingMessage, { registry, login }: Target): ImageError {
  if (statusCode === 404)
    return new ImageError("images.missing", `${registry} does not have it; check the name and the tag`);
  const advice = `run agent registry login ${registry}`;
  if (statusCode === 401 || statusCode === 403) {
    const problem = login
      ? `${registry} rejected the login, or has no such image`
      : `it does not exist, or ${registry} needs a login`;
    return new ImageError("images.unauthorized", `${problem}; ${advice}`);
  }
  if (statusCode === 429)
    return new ImageError(
      "images.busy",
      `the rate limit of ${registry} was reached (429); try again later${login ? "" : `, or ${advice}`}`,
    );
  return new ImageError("images.busy", `${registry} responded with status ${statusCode}; try again later`);
}

function unreachable(url: URL, { registry }: Endpoint, error: unknown): ImageError {
  const errno = errnoOf(error) ?? "no response";
  const problem = /certificate/i.test(messageOf(error))
    ? `${registry} has no trusted certificate (${errno}); put its CA in /etc/containers/certs.d/${registry}/ca.crt on the servers`
    : errno === "EPROTO" || errno.startsWith("ERR_SSL")
      ? `${registry} does not speak HTTPS; mark it as insecure in /etc/containers/registries.conf on the servers`
      : `cannot reach ${url.host} (${errno})`;
  return new ImageError("images.unreachable", problem);
}
