/**
 * Endpoints as an operator writes them: `http://host:port`, `https://host:port`, `unix://PATH`, `unixs://PATH` (with TLS), or
 * `host:port` for short.
 */
import { withHost } from "../../base/address-text.ts";
import { RemoteKvError } from "./errors.ts";

export interface Endpoint {
  /** As in the log and in messages: `host:port`, or the socket's path. */
  readonly name: string;
  /** What HTTP/2 calls the server: `http://host:port`, or `https:`. */
  readonly origin: URL;
  /** Path of a unix socket. */
  readonly path?: string;
}

/** Schemes of network addresses, and whether they ask for TLS. */
const schemes: Readonly<Record<string, boolean>> = { "http:": false, "https:": true };

/** Without a scheme it is TLS when `tlsByDefault`. Throws RemoteKvError. */
export function parseEndpoint(text: string, tlsByDefault = false): Endpoint {
  const socket = /^unix(s?):(?:\/\/)?(.+)$/.exec(text);
  if (socket) {
    const [, secure, path] = socket;
    // Go's servers and ours look at neither; a name is needed all the same.
    return { name: path!, path: path!, origin: new URL(secure ? "https://localhost" : "http://localhost") };
  }
  const url = URL.parse(
    withHost(text.includes("://") ? text : `${tlsByDefault ? "https" : "http"}://${text}`),
  );
  if (url === null || url.hostname === "") throw new RemoteKvError(text, "expected http://host:port");
  if (schemes[url.protocol] === undefined)
    throw new RemoteKvError(text, `scheme ${url.protocol} is not http or https`);
  if (url.pathname !== "/" || url.search !== "") throw new RemoteKvError(text, "must not have a path");
  if (url.port === "" && !/:\d+\/?$/.test(text)) throw new RemoteKvError(text, "needs a port, such as :2379");
  return { name: url.host, origin: url };
}
