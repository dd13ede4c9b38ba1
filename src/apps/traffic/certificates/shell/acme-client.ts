/** An ACME client (RFC 8555) with renewal information (RFC 9773) and profiles. An order has one name. */
import { createHash, createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { calculateJwkThumbprint, FlattenedSign, type JWK } from "jose";
import { backoffMs } from "../../../../base/backoff.ts";
import { lazy } from "../../../../base/lazy.ts";
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { HttpClient } from "../../../../host/outgoing/http-client.ts";
import { IssueError, rejected, unavailable } from "../core/errors.ts";
import {
  type AcmeResponse,
  adviceFor,
  asDocument,
  type Document,
  documentOf,
  errorOf,
  malformed,
  problemOf,
  retryAfterOf,
  send,
  type Transport,
  urlOf,
} from "./acme-http.ts";
import { certificateRequest } from "./pki.ts";
import type { Acme, AcmeOptions, OrderRequest, RenewalInfo } from "./ports.ts";

const nonceAttemptsMax = 20;
const noncesMax = 32;
const pollMs = { first: 250, max: 5000, total: 90_000 } as const;

export class AcmeClient implements Acme {
  readonly #options: AcmeOptions;
  readonly #clock: Clock;
  readonly #transport: Transport;
  readonly #key: KeyObject;
  readonly #jwk: JWK;
  readonly #nonces: string[] = [];
  readonly #directory: () => Promise<Document> = lazy(async () =>
    documentOf(await this.#get("GET", this.#options.settings.directory, "read the ACME directory")),
  );
  #accountUrl = "";

  constructor(options: AcmeOptions & { readonly timeoutMs?: number }, clock: Clock) {
    const { settings, accountKey, signal, timeoutMs = 30_000 } = options;
    const tls = settings.acmeRoots ? { ca: [settings.acmeRoots], ignoresHostCas: true } : {};
    this.#options = options;
    this.#clock = clock;
    this.#transport = { client: new HttpClient(), tls, timeoutMs, signal };
    this.#key = createPrivateKey(accountKey);
    this.#jwk = createPublicKey(accountKey).export({ format: "jwk" });
  }

  async register(): Promise<void> {
    const { acmeEmail, eabKeyId } = this.#options.settings;
    const url = urlOf((await this.#directory()).newAccount, "new accounts");
    const contact = acmeEmail ? [`mailto:${acmeEmail}`] : undefined;
    const post = (payload: object): Promise<AcmeResponse> =>
      this.#sign(url, payload, { jwk: this.#jwk }, "register the ACME account");
    // The credentials of a binding are often good for one use, so look for the account first.
    const response = await post({ onlyReturnExisting: true }).catch(async (error: unknown) => {
      if (problemTypeOf(error) !== "accountDoesNotExist") throw error;
      const externalAccountBinding = eabKeyId && (await this.#binding(url, eabKeyId));
      return post({ termsOfServiceAgreed: true, contact, externalAccountBinding });
    });
    this.#accountUrl = urlOf(response.headers.location, "the account");
    const stored = documentOf(response).contact;
    if (!contact || response.status === 201 || JSON.stringify(stored) === JSON.stringify(contact)) return;
    // Some CAs keep no address. That must not stop renewals.
    await this.#sign(this.#accountUrl, { contact }, { kid: this.#accountUrl }, "update the account").catch(
      () => {},
    );
  }

  async newOrder(host: string, replaces: string | undefined): Promise<string> {
    const { newOrder, renewalInfo } = await this.#directory();
    const order = {
      identifiers: [{ type: "dns", value: host }],
      profile: this.#options.settings.acmeProfile,
    };
    const post = (payload: object): Promise<AcmeResponse> =>
      this.#post(urlOf(newOrder, "new orders"), payload, `order a certificate for ${host}`);
    const response =
      replaces && renewalInfo
        ? await post({ ...order, replaces }).catch((error: unknown) => {
            const isOutage = error instanceof IssueError && error.code === "certificates.unavailable";
            // Pebble responds with serverInternal if it does not know the certificate.
            if (isOutage && (problemTypeOf(error) !== "serverInternal" || error.detail.retryAfterMs))
              throw error;
            return post(order);
          })
        : await post(order);
    return urlOf(response.headers.location, "the order");
  }

  async complete(request: OrderRequest): Promise<string> {
    const { url, host, key } = request;
    const action = `complete the order for ${host}`;
    let order = documentOf(await this.#post(url, null, action));
    // The authorization also says why an order is invalid, and which DNS record an earlier leader has left.
    if (order.status !== "valid" && order.status !== "processing") {
      const { authorizations } = order;
      await this.#authorize(
        urlOf(Array.isArray(authorizations) && authorizations[0], "the authorization"),
        request,
      );
      order = await this.#poll(url, ["pending"], action);
    }
    if (order.status === "ready") {
      const csr = certificateRequest(host, key).toString("base64url");
      await this.#post(urlOf(order.finalize, "finalizing the order"), { csr }, action);
    }
    if (order.status !== "valid") order = await this.#poll(url, ["ready", "processing"], action);
    if (order.status === "valid")
      return (await this.#post(urlOf(order.certificate, "the certificate"), null, action)).text;
    const { type, text } = problemOf(order.error);
    throw rejected(
      `the CA rejected the order for ${host}${text && ` (${text})`}; ${adviceFor(type, "a new order will follow")}`,
    );
  }

  async renewalInfo(renewalId: string): Promise<RenewalInfo | null> {
    const { renewalInfo } = await this.#directory();
    if (renewalInfo === undefined) return null;
    const url = `${urlOf(renewalInfo, "renewal information").replace(/\/$/, "")}/${renewalId}`;
    const response = await this.#get("GET", url, "get renewal information");
    const { start, end } = asDocument(documentOf(response).suggestedWindow);
    const [from, to] = [start, end].map((time) => (typeof time === "string" ? Date.parse(time) : Number.NaN));
    if (!(from! < to!)) throw malformed("an invalid renewal window");
    return { window: [from!, to!], retryAfterMs: retryAfterOf(response, this.#clock.wallMs()) };
  }

  async #authorize(url: string, { host, challenge: type, dns }: OrderRequest): Promise<void> {
    const action = `validate ${host}`;
    const challengeIn = ({ challenges }: Document): Document | undefined =>
      (Array.isArray(challenges) ? challenges : []).map(asDocument).find((each) => each.type === type);
    let authorization = documentOf(await this.#post(url, null, action));
    const challenge = challengeIn(authorization);
    const record = type === "dns-01" && challenge ? await this.#dnsRecord(host, challenge) : null;
    if (authorization.status === "pending" && !challenge)
      throw rejected(
        `the CA offers no ${type} challenge for ${host}; use another CA or agent certificate upload`,
      );
    try {
      if (authorization.status === "pending" && challenge?.status === "pending") {
        if (record) await dns.present(...record);
        await this.#post(urlOf(challenge.url, "the challenge"), {}, action);
      }
      if (authorization.status === "pending") authorization = await this.#poll(url, ["pending"], action);
    } finally {
      // The next leader continues the order, and needs the record.
      if (record && !this.#options.signal.aborted) await dns.cleanUp(...record);
    }
    if (authorization.status === "valid") return;
    const problem = problemOf(challengeIn(authorization)?.error);
    const advice = record
      ? "check that the DNS command creates a public TXT record"
      : "check that its DNS records lead to the ingress, and that port 80 is open to the CA";
    throw rejected(
      `the CA could not validate ${host}${problem.text && ` (${problem.text})`}; ${adviceFor(problem.type, advice)}`,
    );
  }

  /** Section 8.4. */
  async #dnsRecord(host: string, { token }: Document): Promise<[name: string, value: string]> {
    if (typeof token !== "string") throw malformed("a challenge without a token");
    const keyAuthorization = `${token}.${await calculateJwkThumbprint(this.#jwk)}`;
    const value = createHash("sha256").update(keyAuthorization).digest("base64url");
    return [`_acme-challenge.${host.replace("*.", "")}.`, value];
  }

  /** Reads the resource until its status is none of `waiting`. */
  async #poll(url: string, waiting: readonly string[], action: string): Promise<Document> {
    const clock = this.#clock;
    const end = clock.now() + pollMs.total;
    for (let polls = 1; ; polls++) {
      const response = await this.#post(url, null, action);
      const document = documentOf(response);
      if (typeof document.status !== "string") throw malformed("a response without a status");
      if (!waiting.includes(document.status)) return document;
      const retryAfterMs = retryAfterOf(response, clock.wallMs());
      const waitMs = Math.max(backoffMs(pollMs, polls), retryAfterMs ?? 0);
      if (clock.now() + waitMs > end) {
        const { message, detail } = unavailable(
          `failed to ${action}: the CA has not finished yet; it will be asked again`,
        );
        throw new IssueError(message, { ...detail, retryAfterMs });
      }
      await sleep(clock, waitMs, this.#options.signal);
    }
  }

  /** Section 7.3.4. */
  async #binding(url: string, kid: string): Promise<object> {
    const { eabKey, settings } = this.#options;
    const text = (await eabKey()).trim();
    if (!/^[\w+/-]{2,}={0,2}$/.test(text))
      throw rejected(
        `the secret ${settings.eabSecret} is not an HMAC key in base64url; correct it with agent secret update ${settings.eabSecret}`,
      );
    return new FlattenedSign(Buffer.from(JSON.stringify(this.#jwk)))
      .setProtectedHeader({ alg: "HS256", kid, url })
      .sign(Buffer.from(text, "base64url"));
  }

  /** A null payload reads the resource. Registers again if the CA has forgotten the account. */
  async #post(url: string, payload: object | null, action: string): Promise<AcmeResponse> {
    const post = (): Promise<AcmeResponse> => this.#sign(url, payload, { kid: this.#accountUrl }, action);
    return post().catch(async (error: unknown) => {
      if (problemTypeOf(error) !== "accountDoesNotExist") throw error;
      await this.register();
      return post();
    });
  }

  async #sign(
    url: string,
    payload: object | null,
    signer: { jwk: JWK } | { kid: string },
    action: string,
  ): Promise<AcmeResponse> {
    let fresh: string | undefined;
    for (let attempt = 1; ; attempt++) {
      const nonce = fresh ?? this.#nonces.pop() ?? (await this.#newNonce());
      const jws = await new FlattenedSign(Buffer.from(payload ? JSON.stringify(payload) : ""))
        .setProtectedHeader({ alg: "ES256", nonce, url, ...signer })
        .sign(this.#key);
      const response = await send("POST", url, JSON.stringify(jws), this.#transport);
      fresh = nonceOf(response);
      const error = response.status < 300 ? null : errorOf(response, action, this.#clock.wallMs());
      if (error?.detail.problem === "badNonce" && attempt < nonceAttemptsMax) continue;
      if (fresh && this.#nonces.push(fresh) > noncesMax) this.#nonces.shift();
      if (error) throw error;
      return response;
    }
  }

  async #newNonce(): Promise<string> {
    const url = urlOf((await this.#directory()).newNonce, "new nonces");
    const nonce = nonceOf(await this.#get("HEAD", url, "get a nonce"));
    if (nonce) return nonce;
    throw malformed("no nonce");
  }

  async #get(method: "GET" | "HEAD", url: string, action: string): Promise<AcmeResponse> {
    if (!URL.canParse(url))
      throw rejected(
        "the ACME directory is not a valid URL; correct it with agent ingress set --acme-directory",
      );
    const response = await send(method, url, undefined, this.#transport);
    if (response.status >= 300) throw errorOf(response, action, this.#clock.wallMs());
    return response;
  }
}

function nonceOf({ headers }: AcmeResponse): string | undefined {
  return /^[\w-]{1,512}$/.exec(String(headers["replay-nonce"] ?? ""))?.[0];
}

function problemTypeOf(error: unknown): string | undefined {
  return error instanceof IssueError ? error.detail.problem : undefined;
}
