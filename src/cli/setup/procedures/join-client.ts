/** The joining host's side of the join protocol. */

import { X509Certificate } from "node:crypto";
import { connect } from "node:net";
import { silent } from "../../../base/ports.ts";
import { TrustError } from "../../../cluster/trust/core/errors.ts";
import { clockSkewMaxMs, type JoinRequest } from "../../../cluster/trust/core/join.ts";
import type { Hello, Joined } from "../../../cluster/trust/core/messages.ts";
import { clientPort, clientUrlOf } from "../../../cluster/trust/core/records.ts";
import type { JoinToken } from "../../../cluster/trust/core/token.ts";
import { pinOf } from "../../../cluster/trust/host/ca.ts";
import { callAny, callHost, isCertificateRejected } from "../../../cluster/trust/host/call.ts";
import type { HostFiles } from "../../../cluster/trust/host/host-files.ts";
import { clientTlsOptions } from "../../../host/tls/client-tls.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";

const helloMs = 4000;
const joinMs = 25_000;

/** A server that claims to have the token's CA. */
export interface FoundCluster {
  readonly cluster: string;
  /** That server first, then the token's others. */
  readonly servers: readonly string[];
  /** The CA whose key matches the token's pin. */
  readonly authority: string;
  readonly isEncrypted?: boolean;
}

/** Asks all of the token's servers at once, and sends them nothing secret. Throws TrustError. */
export async function findCluster(token: JoinToken): Promise<FoundCluster> {
  try {
    return await Promise.any(token.servers.map((address) => greet(address, token)));
  } catch (error) {
    const errors = (error as AggregateError).errors as TrustError[];
    const telling = errors.find(({ code }) => code !== "trust.unavailable");
    if (telling) throw telling;
    const advice = `check that a server is running and that TCP port ${clientPort} is open`;
    throw new TrustError(
      "trust.unavailable",
      `${errors.map(({ message }) => message).join("; ")}; ${advice}`,
    );
  }
}

async function greet(address: string, token: JoinToken): Promise<FoundCluster> {
  const url = clientUrlOf(address);
  const tls: Dialing = () => clientTlsOptions({ insecureSkipVerify: true });
  const hello = await callHost<Partial<Hello>>(url, {
    method: "GET",
    path: "/join",
    tls,
    timeoutMs: helloMs,
  });
  const authority = (Array.isArray(hello.authorities) ? hello.authorities : []).find((each) =>
    hasPin(each, token.pin),
  );
  if (authority === undefined) {
    const problem = `the server at ${address} does not have the CA that the token names`;
    throw new TrustError(
      "trust.rejected",
      `${problem}: the token is for another cluster, or its CA was retired; create a new token`,
    );
  }
  const skewMs = Date.now() - Number(hello.time);
  if (Math.abs(skewMs) > clockSkewMaxMs) {
    const skew = `${Math.round(Math.abs(skewMs) / 1000)} s ${skewMs > 0 ? "ahead of" : "behind"}`;
    throw new TrustError(
      "trust.conflict",
      `this host's clock is ${skew} that of ${address}; synchronize the clocks (timedatectl set-ntp true)`,
    );
  }
  const servers = [...new Set([url, ...token.servers.map(clientUrlOf)])];
  // Re-encoded, because the text could hold more certificates than the one that was checked.
  return {
    cluster: String(hello.cluster),
    servers,
    authority: new X509Certificate(authority).toString(),
    ...(hello.encrypted === true && { isEncrypted: true }),
  };
}

function hasPin(certificate: unknown, pin: string): boolean {
  try {
    return typeof certificate === "string" && pinOf(certificate) === pin;
  } catch {
    return false;
  }
}

/** The secret is sent only after the handshake has shown a server certificate signed by the pinned CA. Throws TrustError. */
export function requestJoin({ servers, authority }: FoundCluster, body: JoinRequest): Promise<Joined> {
  const tls: Dialing = () => ({ ca: authority, rejectUnauthorized: true, minVersion: "TLSv1.2" });
  return callAny(servers, { method: "POST", path: "/join", body, tls, timeoutMs: joinMs });
}

/** The address from which this host reaches the server. Throws TrustError. */
export function addressTowards({ servers: [url] }: FoundCluster): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: new URL(url!).hostname, port: clientPort, timeout: helloMs }, () => {
      resolve(socket.localAddress!);
      socket.destroy();
    });
    const fail = (): void => {
      socket.destroy();
      reject(new TrustError("trust.unavailable", `lost contact with ${url}; try again`));
    };
    socket.on("error", fail).on("timeout", fail);
  });
}

/**
 * True if the server has revoked this host. It closes the connection then, but so it does while it restarts or is overloaded. So it must
 * serve an anonymous request and close the host's connection, twice in turn.
 */
export async function isRevokedBy(url: string, files: HostFiles): Promise<boolean> {
  const tls = files.dialing(silent);
  const anonymous: Dialing = () => clientTlsOptions({ caFile: files.authoritiesPath });
  const outcomeOf = (path: string, dial: Dialing): Promise<string> =>
    callHost(url, { method: "GET", path, tls: dial, timeoutMs: helloMs }).then(
      () => "served",
      (error: unknown) => (error instanceof TrustError && isCertificateRejected(error) ? "closed" : "failed"),
    );
  for (let round = 0; round < 2; round++)
    if ((await outcomeOf("/join", anonymous)) !== "served" || (await outcomeOf("/self", tls)) !== "closed")
      return false;
  return true;
}
