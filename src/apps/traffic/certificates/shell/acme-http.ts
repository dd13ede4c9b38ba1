/** HTTPS requests to a CA, with limits on their time and size, and its errors in words. */

import type { IncomingHttpHeaders } from "node:http";
import { limitedJsonOrNull } from "../../../../base/json.ts";
import { printable } from "../../../../base/printable.ts";
import {
  type HttpClient,
  HttpError,
  readBody,
  type TlsSettings,
} from "../../../../host/outgoing/http-client.ts";
import { IssueError, unavailable } from "../core/errors.ts";

const responseBytesMax = 256 * 1024;
const detailLengthMax = 400;

export interface AcmeResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export interface Transport {
  readonly client: HttpClient;
  readonly tls: TlsSettings;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Any JSON object. Its fields are checked where they are used. */
export type Document = { readonly [field: string]: unknown };

/** Resolves for every status. Redirects are not followed. */
export async function send(
  method: string,
  url: string,
  body: string | undefined,
  transport: Transport,
): Promise<AcmeResponse> {
  const timeout = AbortSignal.timeout(transport.timeoutMs);
  const signal = AbortSignal.any([transport.signal, timeout]);
  const headers = body ? { "content-type": "application/jose+json" } : {};
  try {
    const response = await transport.client.send(new URL(url), {
      method,
      headers,
      body,
      signal,
      tls: transport.tls,
    });
    const bytes = await readBody(response, responseBytesMax);
    if (!bytes) throw malformed("a response of more than 256 KiB");
    return { status: response.statusCode!, headers: response.headers, text: bytes.toString() };
  } catch (error) {
    if (!(error instanceof HttpError)) throw error;
    const cause = timeout.aborted ? `no response within ${transport.timeoutMs / 1000} s` : error.message;
    const advice =
      error.code === "http.untrusted"
        ? "pass the root of its TLS certificate with agent ingress set --acme-roots"
        : "check the leader's network and --acme-directory";
    throw unavailable(`cannot reach the CA at ${new URL(url).host} (${cause}); ${advice}`);
  }
}

export function malformed(what: string): IssueError {
  return unavailable(`the CA sent ${what}; check that --acme-directory is the URL of an ACME directory`);
}

export function asDocument(value: unknown): Document {
  return typeof value === "object" && value !== null ? (value as Document) : {};
}

/** Empty unless the body is a JSON object. */
export function documentOf({ text }: AcmeResponse): Document {
  return asDocument(limitedJsonOrNull(text));
}

export function urlOf(value: unknown, what: string): string {
  if (typeof value === "string" && /^https:\/\/[!-~]{1,1024}$/.test(value) && URL.canParse(value))
    return value;
  throw malformed(`no https URL for ${what}`);
}

/** A date is compared with the CA's own clock. */
export function retryAfterOf({ headers }: AcmeResponse, wallMs: number): number | undefined {
  const text = headers["retry-after"] ?? "";
  const ms = /^\d+$/.test(text)
    ? Number(text) * 1000
    : Date.parse(text) - (Date.parse(headers.date ?? "") || wallMs);
  return Number.isFinite(ms) ? Math.max(ms, 0) : undefined;
}

/** RFC 8555, section 6.7. */
export function problemOf(value: unknown): { readonly type: string | undefined; readonly text: string } {
  const { type, detail } = asDocument(value);
  const name =
    typeof type === "string" ? /^urn:ietf:params:acme:error:(\w{1,40})$/.exec(type)?.[1] : undefined;
  // After a failed validation, CAs quote what the server at the name's address responded.
  const words =
    typeof detail === "string"
      ? detail.slice(0, detailLengthMax).replace(/(?:: | != | \(got )"[\s\S]*$/, "")
      : "";
  return { type: name, text: printable([name, words].filter(Boolean).join(": ")) };
}

const advice: Readonly<Record<string, string>> = {
  rateLimited: "the next attempt waits for the limit",
  externalAccountRequired: "run agent ingress set --eab-key-id ID --eab-secret SECRET",
  invalidContact: "correct it with agent ingress set --acme-email",
  invalidProfile: "correct it with agent ingress set --acme-profile",
  rejectedIdentifier: "use another name, the private CA or agent certificate upload",
  caa: "allow this CA in the domain's CAA records",
};

export function adviceFor(type: string | undefined, otherwise: string): string {
  return type && Object.hasOwn(advice, type) ? advice[type]! : otherwise;
}

/** For a response with an error status. `action` completes "failed to". */
export function errorOf(response: AcmeResponse, action: string, wallMs: number): IssueError {
  const { status, headers } = response;
  const { type, text } = problemOf(documentOf(response));
  const isLimited = status === 429 || type === "rateLimited";
  const isTemporary = isLimited || status >= 500 || type === "badNonce";
  const retryAfterMs = isTemporary ? retryAfterOf(response, wallMs) : undefined;
  // Only the text and the link say which limit was reached. If they are misread, each name gets its own pause.
  const isOfAccount =
    type !== "rateLimited" || status === 503 || /new.orders/i.test(`${text} ${headers.link}`);
  const next = adviceFor(
    type,
    isTemporary ? "it will be tried again" : "check the ACME settings of agent ingress set",
  );
  return new IssueError(
    `failed to ${action}: the CA responded with status ${status}${text && ` (${text})`}; ${next}`,
    {
      code: isTemporary ? "certificates.unavailable" : "certificates.rejected",
      problem: type,
      retryAfterMs,
      isAccountWide: retryAfterMs !== undefined && isOfAccount,
    },
  );
}
