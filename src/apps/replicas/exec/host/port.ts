/** Connects a session to a TCP port of a replica. */
import { once } from "node:events";
import { Socket } from "node:net";
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { startThread } from "../../../../host/thread/start-thread.ts";
import type { ReplicaUnit } from "../../driver/core/unit.ts";
import { type Message, Stream } from "../core/protocol.ts";
import type { Link } from "../shell/link.ts";
import { receive, Sender } from "../shell/streams.ts";

const connectMs = 5000;

export interface PortRequest {
  readonly unit: ReplicaUnit;
  /** The replica's address on the overlay. */
  readonly address: string | undefined;
  readonly port: number;
  readonly ready: Message;
  readonly sockets: NamespaceSockets;
}

/** Resolves when the connection or the link has ended. */
export async function forwardPort(link: Link, request: PortRequest): Promise<void> {
  const socket = await connectTo(request);
  const closed = new Promise((resolve) => socket.on("close", resolve));
  // A reset tells the program that its input was cut short.
  link.onEnd(() => socket.destroyed || socket.resetAndDestroy());
  link.send(request.ready);
  receive(link, (bytes, _stream, done) => socket.write(bytes, done));
  link.listen(({ type }) => type === "end" && socket.end());
  if ((await new Sender(link).send(socket, Stream.output)) === null) link.send({ type: "end" });
  await closed;
  if (socket.errored) link.fail(`the replica reset the connection (${errnoOf(socket.errored)})`);
}

async function connectTo({ unit, address, port, sockets }: PortRequest): Promise<Socket> {
  const isOverlay = unit.settings.network === "overlay";
  try {
    return await connect(address ?? "127.0.0.1", port).catch(async (error) => {
      if (!isOverlay) throw error;
      // Databases and debuggers often listen only on the replica's own loopback.
      return connect("127.0.0.1", port, await sockets.open(unit.files.namespace));
    });
  } catch (error) {
    const problem = errnoOf(error) === "ECONNREFUSED" ? "nothing listens there" : messageOf(error);
    throw unavailable(`cannot connect to port ${port} of ${unit.name}: ${problem}`);
  }
}

async function connect(host: string, port: number, fd?: number): Promise<Socket> {
  const socket = new Socket({
    allowHalfOpen: true,
    ...(fd !== undefined && { fd, readable: true, manualStart: true }),
  });
  try {
    await once(socket.on("error", () => {}).connect(port, host), "connect", {
      signal: AbortSignal.timeout(connectMs),
    });
    return socket.setNoDelay();
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Creates sockets in other network namespaces, which the event loop's thread never enters. */
export class NamespaceSockets {
  /** Threads run one at a time, because each takes some megabytes. */
  readonly #queue = new SerialQueue();

  open(namespace: string): Promise<number> {
    return this.#queue.run(async () => {
      const file = new URL("./namespace-socket/worker.ts", import.meta.url);
      const program = { name: "namespace-socket", file, folder: "namespace-socket", heapMegabytesMax: 32 };
      const [descriptor] = await once(startThread({ ...program, workerData: namespace }), "message");
      if (descriptor < 0) throw new Error("cannot enter its network namespace");
      return descriptor as number;
    });
  }
}
