/** node's request by any URL that etcd knows: with TLS or without, to a host or to a unix socket. */
import {
  type ClientRequest,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from "node:http";
import {
  type AgentOptions,
  request as httpsRequest,
  Agent as SecureAgent,
  type RequestOptions as SecureOptions,
} from "node:https";
import type { Duplex } from "node:stream";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { checkServerName, clientTlsOptions } from "./tls/client-tls.ts";
import type { Dialing } from "./tls/dialing.ts";

/** `base` is a URL without a path. `tls` is asked only where it is needed; throws what it throws. */
export function startRequest(
  base: string,
  options: RequestOptions & { readonly path: string; readonly tls?: Dialing | undefined },
  answered: (response: IncomingMessage) => void,
): ClientRequest {
  const { tls, ...rest } = options;
  const [, scheme, place] = /^(\w+):\/\/(.*)$/.exec(base) ?? [];
  const secure = scheme === "https" || scheme === "unixs" ? (tls?.() ?? clientTlsOptions({})) : null;
  const target = scheme?.startsWith("unix") ? { socketPath: place } : hostOf(new URL(base));
  if (secure === null) return httpRequest({ ...rest, ...target }, answered);
  return secureRequest({ ...rest, ...secure, ...target }, answered);
}

type IdentityCheck = NonNullable<ConnectionOptions["checkServerIdentity"]>;
type PooledOptions = SecureOptions & { readonly identityCheck: IdentityCheck };

/**
 * Node reuses no connection of a request that has `checkServerIdentity`, and ignores that option if the pool has one. The request's check
 * therefore reaches the connection under another name.
 */
class SecurePool extends SecureAgent {
  override createConnection(options: PooledOptions): Duplex | null | undefined {
    return super.createConnection({ ...options, checkServerIdentity: options.identityCheck });
  }
}

/** A pool of TLS connections for `startRequest` and `secureRequest`. */
export function securePool(options: AgentOptions): SecureAgent {
  // Node skips the name check on a resumed session.
  return new SecurePool({ ...options, keepAlive: true, maxCachedSessions: 0 });
}

export function secureRequest(
  options: SecureOptions,
  answered?: (response: IncomingMessage) => void,
): ClientRequest {
  if (!(options.agent instanceof SecurePool)) return httpsRequest(options, answered);
  const { checkServerIdentity: identityCheck = checkServerName, ...rest } = options;
  const request = httpsRequest({ ...rest, identityCheck } as PooledOptions, answered);
  if (identityCheck === checkServerName) return request;
  // The server may have been revoked since the handshake.
  return request.once("socket", (socket: TLSSocket) => {
    const certificate = socket.authorized ? socket.getPeerCertificate(true) : null;
    const error = certificate && identityCheck(options.servername || request.host, certificate);
    if (error) request.destroy(error);
  });
}

function hostOf(url: URL): RequestOptions {
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: url.port };
}
