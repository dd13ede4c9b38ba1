/** The user that a connection was authenticated as when it was accepted. */
import type { Duplex } from "node:stream";
import type { Grant } from "../routes/core/access.ts";

const grant = Symbol("grant");
const user = Symbol("user");
const hiding = Symbol("hiding");

/** The stand-in socket of an HTTP/2 stream names its connection in `carriedBy` (store/api/transport/http-bridge.ts). */
type Connection = Duplex & { [user]?: string; carriedBy?: Connection };

export function setGrant(request: object, value: Grant): void {
  Reflect.set(request, grant, value);
}

/** Of a fastify request. Undefined unless its caller is a deployer. */
export function grantOf(request: object): Grant | undefined {
  return Reflect.get(request, grant);
}

export function hideValuesFrom(request: object): void {
  Reflect.set(request, hiding, true);
}

/** True if the response to this fastify request must not hold the value of a variable. */
export function hidesValues(request: object): boolean {
  return Reflect.has(request, hiding);
}

export function setConnectionUser(socket: Connection, name: string): void {
  socket[user] = name;
}

export function connectionUser(socket: Connection): string | undefined {
  return (socket.carriedBy ?? socket)[user];
}
