/**
 * A client's connection to one simulated server: calls and watch streams travel, and break when the process at the other end
 * dies. The server's code runs as the server's, the client's as the world's.
 */
import { Cancellation } from "../../../src/base/cancel.ts";
import { type KvClient, KvError, type WatchSink, type WatchStream } from "../../../src/store/state/kv.ts";
import type { SeededRandom } from "../../support/random.ts";
import type { SimProcess, Turns } from "./turns.ts";

/** Responses on their way to a client before the server is told to wait. */
const waterMark = 8;

export interface Wire {
  readonly turns: Turns;
  readonly random: SeededRandom;
  readonly process: SimProcess;
  /** Called with what to do when the process dies; returns how to forget it. */
  readonly whenDead: (act: () => void) => () => void;
}

export function clientKv(kv: KvClient, wire: Wire): KvClient {
  const methods = new Map<string, unknown>();
  const get = (_target: object, name: string): unknown => {
    let method = methods.get(name);
    if (!method) {
      method = name === "openWatch" ? (sink: WatchSink) => openWatch(kv, wire, sink) : call(kv, wire, name);
      methods.set(name, method);
    }
    return method;
  };
  return new Proxy({}, { get }) as KvClient;
}

type Method = (request: unknown, options: { signal?: Cancellation }) => Promise<unknown>;

function call(kv: KvClient, wire: Wire, name: string): Method {
  return (request, { signal } = {}) =>
    travel(
      wire,
      (canceled) => {
        const method = Reflect.get(kv, name) as Method;
        return method.call(kv, request, { signal: canceled });
      },
      signal,
    );
}

/** Runs `work` as the server and brings its answer, or its failure, to the client. */
export function travel<Answer>(
  { turns, random, process, whenDead }: Wire,
  work: (canceled: Cancellation) => Promise<Answer>,
  signal?: Cancellation,
): Promise<Answer> {
  const { promise, resolve, reject } = Promise.withResolvers<Answer>();
  const delay = (): number => random.between(0.05, 1);
  const canceled = new Cancellation();
  signal?.addEventListener("abort", () => turns.after(delay(), process, () => canceled.abort()));
  let isBroken = false;
  const broken = (): void => {
    isBroken = true;
    turns.after(delay(), null, () => reject(new KvError("kv.unavailable")));
  };
  if (!process.alive) {
    broken();
    return promise;
  }
  const forget = whenDead(broken);
  const back = (settle: () => void): void => {
    forget();
    if (!isBroken) turns.after(delay(), null, settle);
  };
  turns.after(delay(), process, () => {
    work(canceled).then(
      (answer) => back(() => resolve(answer)),
      (error: unknown) => back(() => reject(error as Error)),
    );
  });
  return promise;
}

function openWatch(kv: KvClient, { turns, random, process, whenDead }: Wire, sink: WatchSink): WatchStream {
  let inner: WatchStream | null = null;
  let open = true;
  let onTheWay = 0;
  let blocked = false;
  // In order, both ways: a stream is one connection.
  const ways = { there: 0, back: 0 };
  const send = (way: "there" | "back", to: SimProcess | null, work: () => void): void => {
    ways[way] = Math.max(ways[way], turns.now + random.between(0.05, 1));
    turns.after(ways[way] - turns.now, to, work);
  };
  const end = (error: KvError | null): void => {
    if (!open) return;
    open = false;
    sink.closed(error);
  };
  const forget = whenDead(() => send("back", null, () => end(new KvError("kv.unavailable"))));
  const taken = (): void => {
    onTheWay--;
    if (!blocked || onTheWay > 0) return;
    blocked = false;
    send("there", process, () => inner?.resume());
  };
  if (!process.alive) send("back", null, () => end(new KvError("kv.unavailable")));
  send("there", process, () => {
    inner = kv.openWatch({
      deliver(response) {
        onTheWay++;
        send("back", null, () => {
          if (open) sink.deliver(response);
          taken();
        });
        blocked ||= onTheWay >= waterMark;
        return !blocked;
      },
      closed: (error) => {
        forget();
        send("back", null, () => end(error));
      },
    });
  });
  return {
    create: (request) => send("there", process, () => inner?.create(request)),
    cancel: (id) => send("there", process, () => inner?.cancel(id)),
    requestProgress: () => send("there", process, () => inner?.requestProgress()),
    resume() {},
    close() {
      open = false;
      forget();
      send("there", process, () => inner?.close());
    },
  };
}
