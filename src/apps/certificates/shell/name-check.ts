/** Fetches a challenge from each address of a name, as the CA will. */
import { randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import { get } from "node:http";
import { get as getSecure } from "node:https";
import { errnoOf } from "../../../base/errors.ts";
import { lookupProblem, type NameProblem, type Probe, probeProblem } from "../core/name-check.ts";

export interface NameCheckOptions {
  readonly port?: number;
  readonly tlsPort?: number;
  readonly timeoutMs?: number;
  readonly resolve?: (host: string) => Promise<readonly { readonly address: string }[]>;
}

const addressesMax = 32;
const bodyLengthMax = 256;
const results: Readonly<Record<string, "refused" | "timeout" | "no-route">> = {
  ECONNREFUSED: "refused",
  ABORT_ERR: "timeout",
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
  const { resolve = (name) => lookup(name, { all: true }) } = options;
  let addresses: string[];
  try {
    addresses = [...new Set((await resolve(host)).map(({ address }) => address))].slice(0, addressesMax);
  } catch (error) {
    return lookupProblem(host, ["ENOTFOUND", "ENODATA"].includes(errnoOf(error) ?? ""));
  }
  return probeProblem(
    host,
    await Promise.all(addresses.map((address) => probe(address, host, thumbprint, options))),
  );
}

function probe(
  address: string,
  host: string,
  thumbprint: string,
  options: NameCheckOptions,
  isSecure = false,
): Promise<Probe> {
  const { port = 80, tlsPort = 443, timeoutMs = 5000 } = options;
  // No CA can reach such an address, and a cloud's metadata service has one.
  if (/^(?:(?:::ffff:)?169\.254\.|fe[89ab].:)/i.test(address))
    return Promise.resolve({ address, result: "link-local" });
  const token = randomBytes(32).toString("base64url");
  const path = `/.well-known/acme-challenge/${token}`;
  const signal = AbortSignal.timeout(timeoutMs);
  return new Promise((resolve) => {
    const failed = (error: unknown): void =>
      resolve({ address, result: results[errnoOf(error) ?? ""] ?? "reset" });
    // A CA does not verify the certificate either.
    const transport = isSecure ? { port: tlsPort, servername: host, rejectUnauthorized: false } : { port };
    const request = (isSecure ? getSecure : get)(
      { ...transport, host: address, path, headers: { host }, agent: false, signal },
      (response) => {
        const status = response.statusCode!;
        // A CDN or a load balancer in front may redirect to HTTPS, and the CA follows.
        if (!isSecure && response.headers.location === `https://${host}${path}`) {
          const secure = probe(address, host, thumbprint, options, true);
          resolve(
            secure.then((found) => (found.result === "ok" ? found : { address, result: "foreign", status })),
          );
          request.destroy();
          return;
        }
        let body = "";
        const finish = (): void => {
          const isOurs = status === 200 && body.trimEnd() === `${token}.${thumbprint}`;
          resolve(isOurs ? { address, result: "ok" } : { address, result: "foreign", status });
          request.destroy();
        };
        response.setEncoding("latin1").on("error", failed).on("end", finish);
        response.on("data", (chunk: string) => {
          body += chunk;
          if (body.length > bodyLengthMax) finish();
        });
      },
    );
    request.on("error", failed).on("close", () => resolve({ address, result: "reset" }));
  });
}
