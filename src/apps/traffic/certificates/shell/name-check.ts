/** Fetches a challenge from each address of a name, as the CA will. */
import { randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import { errnoOf } from "../../../../base/errors.ts";
import { HttpClient, HttpError, readBody } from "../../../../host/outgoing/http-client.ts";
import {
  isLinkLocal,
  lookupProblem,
  mayFollowTo,
  type NameProblem,
  type Probe,
  probeProblem,
  redirectTarget,
} from "../core/name-check.ts";

export interface NameCheckOptions {
  readonly port?: number;
  readonly tlsPort?: number;
  readonly timeoutMs?: number;
  readonly client?: HttpClient;
  readonly resolve?: (host: string) => Promise<readonly { readonly address: string }[]>;
}

interface Check extends Required<NameCheckOptions> {
  readonly url: URL;
  readonly expected: string;
}

const connectMs = 10_000;
const redirectsMax = 10;
const addressesMax = 32;
const bodyLengthMax = 256;
const results: Readonly<Record<string, "refused" | "timeout" | "no-route">> = {
  ECONNREFUSED: "refused",
  EACCES: "refused",
  ETIMEDOUT: "timeout",
  EHOSTUNREACH: "timeout",
  ENETUNREACH: "no-route",
  EADDRNOTAVAIL: "no-route",
  EAFNOSUPPORT: "no-route",
};

export async function checkName(
  host: string,
  thumbprint: string,
  options: NameCheckOptions = {},
): Promise<NameProblem | null> {
  const token = randomBytes(32).toString("base64url");
  const check: Check = {
    port: 80,
    tlsPort: 443,
    timeoutMs: 30_000,
    client: new HttpClient(),
    resolve: (name) => lookup(name, { all: true }),
    ...options,
    url: new URL(`http://${host}/.well-known/acme-challenge/${token}`),
    expected: `${token}.${thumbprint}`,
  };
  // A proxy may be the leader's only way to a public address, but it may also refuse the cluster's own.
  if (check.client.usesProxy(check.url) && (await probe(null, check)).result === "ok") return null;
  let addresses: string[];
  try {
    addresses = await addressesOf(host, check);
  } catch (error) {
    return lookupProblem(host, ["ENOTFOUND", "ENODATA"].includes(errnoOf(error) ?? ""));
  }
  const probes = addresses.map(async (address) => {
    const plain = await probe(address, check);
    if (plain.result !== "reset") return plain;
    // If the leader's address is among the trusted proxies, the ingress may expect the PROXY protocol from it.
    const announced = await probe(address, check, "PROXY UNKNOWN\r\n");
    return announced.result === "ok" ? announced : plain;
  });
  return probeProblem(host, await Promise.all(probes));
}

async function addressesOf(host: string, { resolve }: Check): Promise<string[]> {
  return [...new Set((await resolve(host)).map(({ address }) => address))].slice(0, addressesMax);
}

/** `first` is the address to begin with, or null for the proxy. Only its own response is reported, and none after a redirect. */
async function probe(first: string | null, check: Check, preamble?: string): Promise<Probe> {
  const address = first ?? "";
  if (first && isLinkLocal(first)) return { address, result: "link-local" };
  const signal = AbortSignal.timeout(check.timeoutMs);
  let status: number | undefined;
  try {
    let url: URL | null = check.url;
    for (let redirects = 0; url && redirects <= redirectsMax; redirects++) {
      const addresses = await routeTo(url, first, check);
      if (addresses?.length === 0) break;
      // A CA does not verify the certificate either.
      const request = {
        headers: { Host: url.host },
        tls: { isInsecure: true },
        addresses,
        preamble,
        connectMs,
        signal,
      };
      const response = await check.client.send(withPort(url, check), request);
      status ??= response.statusCode;
      const body = response.statusCode === 200 ? await readBody(response, bodyLengthMax) : null;
      response.destroy();
      if (body?.toString().trimEnd() === check.expected) return { address, result: "ok" };
      url = redirectTarget(url, response.statusCode!, response.headers.location);
    }
  } catch (error) {
    if (!(error instanceof HttpError)) throw error;
    if (status === undefined) return { address, result: results[error.message] ?? "reset" };
  }
  return { address, result: "foreign", status: status! };
}

/** The addresses to connect to, or undefined for the proxy. */
async function routeTo(url: URL, first: string | null, check: Check): Promise<string[] | undefined> {
  if (first && url.hostname === check.url.hostname) return [first];
  const isChallenge = url.href === url.origin + check.url.pathname;
  const usesProxy = check.client.usesProxy(url);
  if (usesProxy && isChallenge) return undefined;
  const addresses = await addressesOf(url.hostname, check).catch(() => []);
  const allowed = addresses.filter((address) => mayFollowTo(address, { first, isChallenge }));
  return usesProxy && allowed.length > 0 && allowed.length === addresses.length ? undefined : allowed;
}

function withPort(url: URL, { port, tlsPort }: Check): URL {
  return Object.assign(new URL(url), { port: url.port || `${url.protocol === "https:" ? tlsPort : port}` });
}
