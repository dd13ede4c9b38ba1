/** The socket through which a second terminal controls the running demo, and the other files that they share. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type Server } from "node:http";
import process from "node:process";
import { json } from "node:stream/consumers";

export const stateDirectory = `${process.env.ARGOSY_DEMO_DIR ?? "/run"}/argosy-demo`;
export const socketPath = `${stateDirectory}/control.sock`;
export const credentialsPath = `${stateDirectory}/credentials`;

export type Order =
  | { readonly type: "state" }
  | { readonly type: "stop" }
  | { readonly type: "link" }
  | { readonly type: "power"; readonly host: string; readonly on: boolean };

export interface DemoState {
  /** Tells this run from a later one. */
  readonly pid: number;
  /** A new login link of the dashboard, if that was ordered. */
  readonly link?: string | undefined;
  /** Of the guest book. Null while the demo starts. */
  readonly url: string | null;
  readonly hosts: readonly HostState[];
}

export interface HostState {
  readonly name: string;
  readonly on: boolean;
  /** The words that run a further command in the host. Empty while it is off. */
  readonly enter: readonly string[];
}

/** An error whose message says all that the user needs. */
export class DemoError extends Error {}

export async function listenForOrders(carryOut: (order: Order) => Promise<DemoState>): Promise<Server> {
  const server = createServer(async (incoming, response) => {
    const result = await json(incoming)
      .then((order) => carryOut(order as Order))
      .catch((error: Error) => ({ error: error.message }));
    response.end(JSON.stringify(result));
  });
  await once(server.listen(socketPath), "listening");
  return server;
}

/** Resolves with the state after the order has been carried out, or with null if no demo is running. */
export async function send(order: Order): Promise<DemoState | null> {
  const outgoing = request({ socketPath, method: "POST", agent: false }).end(JSON.stringify(order));
  let response: IncomingMessage;
  try {
    [response] = await once(outgoing, "response");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EACCES") throw new DemoError("the demo belongs to another user; run this command as root");
    if (code === "ENOENT" || code === "ECONNREFUSED" || code === "ECONNRESET") return null;
    throw error;
  }
  const result = (await json(response)) as DemoState | { error: string };
  if ("error" in result) throw new DemoError(result.error);
  return result;
}
