/** Whether the servers reach a host's ports. The host's own requests prove nothing, because they also pass a NAT router. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { listenOn } from "../../../base/listen.ts";
import { silent } from "../../../base/ports.ts";
import { callAny } from "./call.ts";
import type { HostFiles } from "./host-files.ts";

/** A connection can arrive just after the server's response. */
const arrivalMs = 1000;
/** Time for three SYN packets. */
const connectMs = 4000;

/** Listens on the ports, and has a server connect to them. Null if one is in use, or the server did not try. Rejects with AgentError. */
export async function unreachedPorts(
  files: HostFiles,
  servers: readonly string[],
  ports: readonly number[],
): Promise<number[] | null> {
  const { address, localAddress = address } = files.settings()!;
  const waiting = new Set(ports);
  await using listeners = new AsyncDisposableStack();
  const arrivals: Promise<unknown>[] = [];
  for (const port of ports) {
    const listener = createServer((socket) => socket.destroy());
    const isFree = await listenOn(listener, { host: localAddress, port }).then(
      () => true,
      () => false,
    );
    if (!isFree) return null;
    listeners.use(listener);
    arrivals.push(once(listener, "connection").then(() => waiting.delete(port)));
  }
  const call = {
    method: "GET",
    path: "/self?connect",
    tls: files.dialing(silent),
    timeoutMs: 15_000,
  } as const;
  // The server tries only while the host is joining or changing its role.
  if (!(await callAny<{ hasTried?: true }>(servers, call)).hasTried) return null;
  await Promise.race([Promise.all(arrivals), once(AbortSignal.timeout(arrivalMs), "abort")]);
  return [...waiting];
}

export async function canConnect(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port });
  const isConnected = await once(socket, "connect", { signal: AbortSignal.timeout(connectMs) }).then(
    () => true,
    () => false,
  );
  socket.destroy();
  return isConnected;
}
