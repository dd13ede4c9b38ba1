/** The user that a connection was authenticated as when it was accepted. */
import type { Duplex } from "node:stream";

const user = Symbol("user");

/** The stand-in socket of an HTTP/2 stream names its connection in `carriedBy` (transport/http-bridge.ts). */
type Connection = Duplex & { [user]?: string; carriedBy?: Connection };

export function setConnectionUser(socket: Connection, name: string): void {
  socket[user] = name;
}

export function connectionUser(socket: Connection): string | undefined {
  return (socket.carriedBy ?? socket)[user];
}
