/** Gives the guest book one URL on loopback, as a load balancer or a floating address does for real hosts. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import type { Host } from "../lab/hosts.ts";

export class Balancer {
  readonly #hosts: readonly Host[];
  readonly #upstreams = new Set<Socket>();

  constructor(hosts: readonly Host[]) {
    this.#hosts = hosts;
  }

  /** Listens on that port if it is free, or else on any. Returns the URL, whose host name is that of the guest book's route. */
  async listen(wanted: number): Promise<string> {
    const server = createServer({ allowHalfOpen: true }, (client) => this.#forward(client));
    const listenOn = (port: number) => once(server.listen(port, "127.0.0.1"), "listening");
    await listenOn(wanted).catch(() => listenOn(0));
    return `http://localhost:${(server.address() as AddressInfo).port}`;
  }

  /** A host without power closes no connection, so its clients would wait for minutes. */
  disconnect(host: Host): void {
    for (const upstream of this.#upstreams) if (upstream.remoteAddress === host.ip) upstream.destroy();
  }

  #forward(client: Socket): void {
    const addresses = this.#hosts.filter(({ on }) => on).map(({ ip }) => ({ address: ip, family: 4 }));
    if (addresses.length === 0) {
      client.destroy();
      return;
    }
    // With several addresses for a name, Node tries one after the other.
    const upstream = connect({
      host: "hosts",
      port: 80,
      allowHalfOpen: true,
      lookup: (_name, _options, done) => process.nextTick(done, null, addresses),
    });
    this.#upstreams.add(upstream);
    pipeline(client, upstream, client, () => this.#upstreams.delete(upstream));
  }
}
