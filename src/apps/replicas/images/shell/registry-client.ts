/** The pulling side of the OCI distribution specification, with Basic logins and Docker's token flow. */

import type { IncomingMessage } from "node:http";
import { parseLimitedJson } from "../../../../base/json.ts";
import { type ImageName, isDigest } from "../../../spec/model/image.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import { mediaTypes, parseDocument } from "../core/manifest.ts";
import { type Challenge, type Endpoint, type Login, parseChallenge } from "../core/registry-settings.ts";
import { digestOf, mismatch, readDocument } from "./content-store.ts";
import type { HostSettings } from "./host-settings.ts";
import { checkedUrl, RegistryHttp, type Request } from "./registry-http.ts";
import { type Body, bodyOf, rangeHeader, type Source, stallMs } from "./transfer.ts";

export interface RegistryModules {
  readonly settings: HostSettings;
  /** The cluster's login for a repository. */
  readonly loginFor: (endpoint: Endpoint) => Promise<Login | null>;
  readonly isAnonymous?: boolean;
  readonly silenceMs?: number;
}

interface Target extends Endpoint {
  readonly login: Login | null;
}

/** Leaves time for the registry itself within a lookup. */
const mirrorMs = 5000;
const tokensMax = 256;
const accept = Object.values(mediaTypes).join(", ");

/** Methods reject with ImageError, or with the reason of their signal. */
export class RegistryClient {
  readonly #modules: RegistryModules;
  readonly #silenceMs: number;
  /** By repository and login. An expired one is replaced after its rejection. */
  readonly #authorizations = new Map<string, string>();
  /** Those that did not respond to their last lookup. Layers are requested from them last. */
  readonly #silentMirrors = new Set<string>();
  readonly #http: RegistryHttp;

  constructor(modules: RegistryModules) {
    this.#modules = modules;
    this.#silenceMs = modules.silenceMs ?? stallMs.registry;
    this.#http = new RegistryHttp(modules.settings, this.#silenceMs);
  }

  /** A client that sends no login. */
  anonymous(): RegistryClient {
    return new RegistryClient({ ...this.#modules, isAnonymous: true });
  }

  /** What a name refers to now. Docker Hub does not count a HEAD as a pull, so `bytes` is null if `isStored` knows the digest. */
  async resolve(
    name: ImageName,
    isStored: (digest: string) => Promise<boolean>,
    signal: AbortSignal,
  ): Promise<{ digest: string; bytes: Buffer | null }> {
    const [path, headers] = [`manifests/${name.reference}`, { accept }];
    return this.#first(name, signal, async (target, signal, isMirror) => {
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
      if (isMirror) parseDocument(bytes);
      return { digest: digestOf(bytes), bytes };
    });
  }

  /** For each mirror, and for the registry itself. `name.reference` is a digest. */
  async *sources(name: ImageName, kind: "manifests" | "blobs"): AsyncGenerator<Source> {
    const rank = ({ registry }: Target): number => Number(this.#silentMirrors.has(registry));
    for (const target of (await this.#targets(name)).sort((a, b) => rank(a) - rank(b)))
      yield async (offset, signal) => {
        const headers = kind === "manifests" ? { accept } : rangeHeader(offset);
        return this.#body(
          await this.#get(target, `${kind}/${name.reference}`, {
            headers,
            signal,
            isPatient: kind === "blobs",
          }),
          target,
        );
      };
  }

  /** Rejects unless the registry accepts the login. False if it does not ask for one. */
  async checkLogin(registry: string, login: Login, signal: AbortSignal): Promise<boolean> {
    const endpoint = (await this.#modules.settings.endpoints({ registry, repository: "", reference: "" })).at(
      -1,
    )!;
    const target = { registry, repository: "", isInsecure: endpoint.isInsecure, login };
    const response = (await this.#authorized(target, "", { signal })).resume();
    if (response.statusCode === 404)
      throw new ImageError("images.invalid", `${registry} is not an image registry`);
    if (response.statusCode !== 200) throw rejection(response, target);
    return this.#authorizations.delete(JSON.stringify(target));
  }

  async #targets(name: ImageName): Promise<Target[]> {
    const { settings, loginFor } = this.#modules;
    const targets: Target[] = [];
    for (const endpoint of await settings.endpoints(name)) {
      const login = (await loginFor(endpoint)) ?? (await settings.login(endpoint))?.login ?? null;
      targets.push({ ...endpoint, login: login === "podman" || this.#modules.isAnonymous ? null : login });
    }
    return targets;
  }

  async #first<Result>(
    name: ImageName,
    signal: AbortSignal,
    attempt: (target: Target, signal: AbortSignal, isMirror: boolean) => Promise<Result>,
  ): Promise<Result> {
    const targets = await this.#targets(name);
    for (const mirror of targets.slice(0, -1)) {
      const limit = AbortSignal.timeout(mirrorMs);
      this.#silentMirrors.delete(mirror.registry);
      try {
        return await attempt(mirror, AbortSignal.any([signal, limit]), true);
      } catch (error) {
        if (limit.aborted) this.#silentMirrors.add(mirror.registry);
        else if (!(error instanceof ImageError)) throw error;
      }
    }
    return attempt(targets.at(-1)!, signal, false);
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
    const key = JSON.stringify(target);
    const cached = this.#authorizations.get(key);
    const { response, challenge } = await this.#send(target, path, cached, request);
    // Some registries reject an expired token, or hide a private image, with another status than 401 and without a challenge.
    const isRejected = [400, 401, 403, 404].includes(response.statusCode!);
    if (cached && isRejected && !challenge) {
      this.#authorizations.delete(key);
      response.destroy();
      return this.#authorized(target, path, request);
    }
    const demanded =
      challenge ?? (isRejected && target.login && path ? await this.#ping(target, request) : null);
    if (!demanded) return response;
    response.destroy();
    const authorization =
      demanded.scheme === "basic"
        ? basicOf(target.login)
        : await this.#token(demanded, target, request.signal);
    if (!authorization) return response;
    if (this.#authorizations.size >= tokensMax) this.#authorizations.clear();
    this.#authorizations.set(key, authorization);
    return (await this.#send(target, path, authorization, request)).response;
  }

  /** The challenge of /v2/. */
  async #ping(target: Target, { signal }: Request): Promise<Challenge | null> {
    const { response, challenge } = await this.#send({ ...target, repository: "" }, "", undefined, {
      signal,
    });
    response.destroy();
    return challenge;
  }

  async #send(
    target: Target,
    path: string,
    authorization: string | undefined,
    request: Request,
  ): Promise<{ response: IncomingMessage; challenge: Challenge | null }> {
    const host = target.registry === "docker.io" ? "registry-1.docker.io" : target.registry;
    const url = URL.parse(`https://${host}/v2/${target.repository && `${target.repository}/`}${path}`);
    if (!url) throw new ImageError("images.invalid", `${target.registry} is not a valid host name`);
    const { response, isRedirected } = await this.#http
      .follow(url, target, authorization, request)
      .catch((error: unknown) => {
        if (!target.isInsecure || !hasCode(error, "images.unreachable")) throw error;
        return this.#http.follow(new URL(`http://${host}${url.pathname}`), target, authorization, request);
      });
    // A host that the registry redirects to must not be able to ask for the login.
    const isAsked = response.statusCode === 401 && !isRedirected;
    return {
      response,
      challenge: isAsked ? parseChallenge(response.headers["www-authenticate"] ?? "") : null,
    };
  }

  async #token(
    challenge: { realm: string; service?: string },
    target: Target,
    signal: AbortSignal,
  ): Promise<string> {
    const ask = async (login: Login | null): Promise<IncomingMessage> => {
      const url = checkedUrl(challenge.realm, undefined, target);
      if (challenge.service) url.searchParams.set("service", challenge.service);
      if (target.repository) url.searchParams.set("scope", `repository:${target.repository}:pull`);
      if (login) url.searchParams.set("account", login.username);
      return (await this.#http.follow(url, target, basicOf(login), { signal })).response;
    };
    let response = await ask(target.login);
    // One expired login must not keep the whole cluster from the registry's public images.
    if (target.login && target.repository && [401, 403].includes(response.statusCode!)) {
      response.destroy();
      response = await ask(null);
    }
    if (response.statusCode !== 200) throw rejection(response.destroy(), target);
    const token = tokenIn(await readDocument(this.#body(response, target).chunks));
    if (token) return `Bearer ${token}`;
    throw new ImageError("images.unauthorized", `the token service of ${target.registry} returned no token`);
  }
}

function basicOf(login: Login | null): string | undefined {
  return login ? `Basic ${Buffer.from(`${login.username}:${login.password}`).toString("base64")}` : undefined;
}

function tokenIn(body: Buffer): string | null {
  try {
    const { token, access_token } = parseLimitedJson(body.toString());
    return /^[!-~]{1,65536}$/.exec(token || access_token || "")?.[0] ?? null;
  } catch {
    return null;
  }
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
