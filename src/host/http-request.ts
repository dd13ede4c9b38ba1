/** node's request by any URL that etcd knows: with TLS or without, to a host or to a unix socket. */
import {
  type ClientRequest,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from "node:http";
import { request as httpsRequest } from "node:https";
import { clientTlsOptions } from "./tls/client-tls.ts";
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
  return httpsRequest({ ...rest, ...secure, ...target }, answered);
}

function hostOf(url: URL): RequestOptions {
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: url.port };
}
