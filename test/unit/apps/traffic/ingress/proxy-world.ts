/** A Proxy with the real HAProxy under the embedded supervisor, with replicas and clients. It needs its own network namespace. */
import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import * as https from "node:https";
import type { AddressInfo } from "node:net";
import { WebSocketServer } from "ws";
import { embeddedOptions } from "../../../../../src/apps/replicas/driver/host/open-driver.ts";
import type { ServedRoute } from "../../../../../src/apps/spec/model/route.ts";
import { secretKey } from "../../../../../src/apps/traffic/ingress/core/names.ts";
import type { ProxyRoute, ProxyState, Target } from "../../../../../src/apps/traffic/ingress/core/state.ts";
import { IngressUnit } from "../../../../../src/apps/traffic/ingress/host/ingress-unit.ts";
import { Proxy as HostProxy } from "../../../../../src/apps/traffic/ingress/host/proxy.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { makeCertificate } from "../../../../../src/host/tls/certificate.ts";
import type { UnitDriver } from "../../../../../src/units/core/driver.ts";
import { probeEmbedded } from "../../../../../src/units/supervisor/host/probe.ts";
import { until } from "../../../../support/until.ts";

export const runDirectory = "/run/replicas/ingress";
export const embedded = embeddedOptions({
  dataDir: "/run/data",
  agentTtlMs: 30_000,
  machineId: "a".repeat(32),
});

export class World {
  readonly secrets = new Map<string, string>();
  hasLeader = true;
  /** The messages of the proxy's log. */
  readonly events: string[] = [];
  state: ProxyState = {
    routes: [],
    certificates: [],
    thumbprint: "THUMB",
    settings: {},
    source: "127.0.0.9",
  };
  unit!: IngressUnit;
  driver!: UnitDriver;
  proxy!: HostProxy;
  #marks = 0;

  async open(): Promise<void> {
    const probe = await probeEmbedded(embedded, { clock, logger: silent });
    if (!probe.driver) throw new Error(probe.reason);
    this.unit = new IngressUnit();
    this.driver = this.unit.share(probe.driver);
    this.driver.listen(() => this.events.push("driver event"));
    this.proxy = new HostProxy(
      { runDirectory, driver: "embedded" },
      {
        unit: this.unit,
        clock,
        logger: { ...silent, info: (_, message) => this.events.push(message) },
        fetchSecrets: async (refs) => {
          if (!this.hasLeader) throw new Error("no leader");
          return refs
            .map((ref) => this.secrets.get(secretKey(ref)))
            .map((text) => (text ? Buffer.from(text) : null));
        },
      },
    );
  }

  async close(): Promise<void> {
    await this.proxy.close();
    await this.driver.close();
  }

  apply(change: Partial<ProxyState>): Promise<void> {
    this.state = { ...this.state, ...change };
    return this.proxy.apply(this.state);
  }

  /** Adds a route with a new name, and waits until that is served. */
  async serve(routes: readonly ProxyRoute[], change: Partial<ProxyState> = {}): Promise<void> {
    const host = `mark${++this.#marks}.invalid`;
    const count = this.loads;
    await this.apply({ ...change, routes: [...routes, to([], { host })] });
    await until(`${host} is loaded`, () => this.loads > count).catch((cause) => {
      throw new Error(`${this.proxy.status.problem}`, { cause });
    });
    // It waits behind the reload.
    await this.proxy.counts();
  }

  get loads(): number {
    return this.events.filter((event) => /^proxy (started|reloaded)/.test(event)).length;
  }

  /** The certificate's common name is NAME-VERSION. */
  certificate(name: `.${string}`, version: number, hosts: string[]): ProxyState["certificates"][number] {
    const { certificatePem, keyPem } = makeCertificate({
      commonName: `${name}-${version}`,
      notBefore: new Date(0),
      notAfter: new Date(Date.now() + 86_400_000),
    });
    this.secrets.set(secretKey({ name, version }), `${certificatePem}\n\n${keyPem}`);
    return { name, version, hosts };
  }
}

export function to(targets: readonly Target[], route: Partial<ServedRoute>): ProxyRoute {
  const plain = targets.map(({ address, port }) => ({ address, port }));
  return { service: "web", route: { host: "a.test", path: "/", port: 8080, ...route }, targets: plain };
}

export interface Replica extends Target {
  /** The responses to requests for /hold, which the test ends. */
  readonly held: http.ServerResponse[];
  readonly urls: string[];
}

/** Responds with what it has received. /drop closes the connection, /fail responds with 500, and WebSockets echo. */
export async function replica(address: string, port = 0): Promise<Replica> {
  const [held, urls]: [http.ServerResponse[], string[]] = [[], []];
  const server = http.createServer(async (request, response) => {
    const { url = "", headers, socket } = request;
    urls.push(url);
    let bytes = 0;
    request.on("data", (chunk) => {
      bytes += chunk.length;
    });
    request.on("end", () => {
      if (url === "/drop") socket.destroy();
      else if (url === "/fail") response.writeHead(500).end();
      else if (url === "/hold") held.push(response.setHeader("content-type", "text/event-stream"));
      else {
        response.setHeader("x-powered-by", "test");
        response.end(
          JSON.stringify({
            address,
            url,
            headers,
            bytes,
            from: socket.remoteAddress,
            port: socket.remotePort,
          }),
        );
      }
    });
  });
  new WebSocketServer({ server }).on("connection", (socket) =>
    socket.on("message", (data) => socket.send(data)),
  );
  await once(server.listen(port, address).unref(), "listening");
  return { address, port: (server.address() as AddressInfo).port, held, urls };
}

export interface Reply {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
  /** What the replica has received. */
  readonly seen: {
    address?: string;
    url?: string;
    from?: string;
    bytes?: number;
    headers?: Record<string, string>;
  };
}

function replyOf(status: number, headers: http.IncomingHttpHeaders, text: string): Reply {
  return { status, headers, text, seen: text.startsWith("{") ? JSON.parse(text) : {} };
}

/** Over HTTP/1.1. The URL's host and path are sent as written. */
export function request(url: string, options: https.RequestOptions & { body?: string } = {}): Promise<Reply> {
  const [, scheme, host, path] = /^(\w+):\/\/([^/]*)(.*)$/.exec(url)!;
  const all = {
    host: "127.0.0.1",
    path: path || "/",
    agent: false,
    servername: "a.test",
    rejectUnauthorized: false,
  };
  return new Promise((resolve, reject) => {
    (scheme === "https" ? https : http)
      .request({ ...all, ...options, headers: { host, ...options.headers } }, (response) =>
        response
          .toArray()
          .then(
            (chunks) => resolve(replyOf(response.statusCode!, response.headers, chunks.join(""))),
            reject,
          ),
      )
      .on("error", reject)
      .end(options.body);
  });
}

export function connectH2(options = {}): http2.ClientHttp2Session {
  return http2.connect("https://127.0.0.1", { servername: "a.test", rejectUnauthorized: false, ...options });
}

export async function requestH2(
  session: http2.ClientHttp2Session,
  headers: http2.OutgoingHttpHeaders,
  body?: string,
): Promise<Reply> {
  const stream = session.request({ ":authority": "a.test", ":method": body ? "POST" : "GET", ...headers });
  if (body) stream.end(body);
  const closed = once(stream, "close");
  const [response] = await Promise.race([once(stream, "response"), closed]);
  if (!response) throw new Error(`the stream closed without a response, with code ${stream.rstCode}`);
  let text = "";
  stream.on("data", (chunk) => {
    text += chunk;
  });
  // HAProxy cancels an upload that it has rejected. If that arrives with the response, Node emits no "end".
  await Promise.race([once(stream, "end"), closed]);
  if (response[":status"] === 200 && Buffer.byteLength(text) < Number(response["content-length"]))
    throw new Error(`the response was truncated, with code ${stream.rstCode}`);
  stream.destroy();
  return replyOf(response[":status"], response, text);
}
