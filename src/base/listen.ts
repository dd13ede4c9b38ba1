/** Opens a listening socket as Go does: `0.0.0.0`, `::` and an empty host all mean every address of both IP families. */
import type { ListenOptions, Server } from "node:net";
import { errnoOf } from "./errors.ts";

export interface ListenPlace {
  readonly host: string;
  readonly port: number;
  /** A unix socket, in place of host and port. */
  readonly path?: string;
  /** A socket that is already listening, in place of all. */
  readonly descriptor?: number;
  /** Keeps `0.0.0.0` to IPv4, because IPv6 addresses are listed separately for this port. */
  readonly ipv4Only?: boolean;
}

const noIpv6 = ["EAFNOSUPPORT", "EPROTONOSUPPORT", "EADDRNOTAVAIL"];

/** Rejects with Node's error. The file of a unix socket exists when this returns, so the caller's umask applies to it. */
export async function listenOn(server: Server, place: ListenPlace, backlog?: number): Promise<void> {
  const { host, port, path, descriptor, ipv4Only } = place;
  const listen = (options: ListenOptions | { fd: number }): Promise<void> =>
    new Promise((resolve, reject) => {
      const listening = (): void => {
        server.off("error", failed);
        resolve();
      };
      const failed = (error: Error): void => {
        server.off("listening", listening);
        reject(error);
      };
      server
        .once("listening", listening)
        .once("error", failed)
        .listen({ ...options, backlog });
    });
  if (descriptor !== undefined) await listen({ fd: descriptor });
  else if (path !== undefined) await listen({ path });
  else if (ipv4Only || !["", "0.0.0.0", "::"].includes(host)) await listen({ host, port });
  else {
    await listen({ host: "::", port }).catch((error) => {
      const errno = errnoOf(error) ?? "";
      // Another program may hold only the IPv6 side of the port, which 0.0.0.0 does not strictly need.
      if (!noIpv6.includes(errno) && (errno !== "EADDRINUSE" || host === "::")) throw error;
      return listen({ host: "0.0.0.0", port });
    });
  }
}
