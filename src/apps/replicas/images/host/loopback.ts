/**
 * A registry that one podman command reaches as its HTTP proxy. Its name is the same every time, so podman's cache of layer digests
 * stays valid, and the password is in podman's environment, where other users cannot read it.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/** RFC 6761 reserves .invalid, so no real registry can have this name. */
export const loopbackRegistry = "argosy.invalid";

const connectionsMax = 256;

export interface Loopback extends Disposable {
  /** For podman. */
  readonly environment: Readonly<Record<string, string>>;
}

/** podman tries HTTPS first. Node closes the connection of that CONNECT, and podman then uses HTTP. */
export async function openLoopback(
  serve: (request: IncomingMessage, response: ServerResponse) => Promise<void>,
): Promise<Loopback> {
  const login = `argosy:${randomBytes(16).toString("hex")}`;
  // Any local user can connect, and must not be able to use up this process's descriptors.
  const limits = { requestTimeout: 0, headersTimeout: 10_000, connectionsCheckingInterval: 5000 };
  const server = createServer(limits, (request, response) => {
    if (request.headers["proxy-authorization"] === `Basic ${btoa(login)}`) void serve(request, response);
    else response.writeHead(407, { connection: "close" }).end();
  });
  server.maxConnections = connectionsMax;
  await once(server.listen(0, "127.0.0.1"), "listening");
  const proxy = `http://${login}@127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    environment: {
      HTTP_PROXY: proxy,
      HTTPS_PROXY: proxy,
      http_proxy: proxy,
      https_proxy: proxy,
      NO_PROXY: "",
      no_proxy: "",
    },
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
