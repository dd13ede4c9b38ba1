/** Sends one snapshot file on a connection of its own, from the byte that the receiver asks for, as fast as it takes it. */
import type { ClusterId, MemberId } from "../../base/ids.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Timer } from "../../base/ports.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { Connection } from "./connection.ts";
import { dial } from "./dial.ts";
import { PeerCodecError, PeerError } from "./errors.ts";
import { decodeBody, encodeFrame, type Frame, frameTypes } from "./frame.ts";
import { decodeResume, encodeOffer, encodePiece } from "./snapshot-frames.ts";
import { type SnapshotSource, stallMs } from "./snapshot-offer.ts";

export interface SnapshotSendOptions {
  readonly clusterId: ClusterId;
  readonly self: MemberId;
  readonly peer: MemberId;
  readonly url: string;
  /** Gives up. */
  readonly signal: AbortSignal;
}

/** Resolves when the receiver says that it has installed the snapshot. Throws PeerError, or what reading `source` throws. */
export async function sendSnapshot(
  options: SnapshotSendOptions,
  modules: { readonly clock: Clock; readonly source: SnapshotSource; readonly tls?: Dialing | undefined },
): Promise<void> {
  const { clusterId, self, peer } = options;
  const { clock, source } = modules;
  const welcomed = Promise.withResolvers<Connection>();
  const resumed = Promise.withResolvers<number>();
  const done = Promise.withResolvers<void>();
  const fail = (error: Error): void => {
    for (const waiting of [welcomed, resumed, done]) waiting.reject(error);
  };
  for (const { promise } of [welcomed, resumed, done]) promise.catch(() => {});
  const dialed = dial(
    { url: options.url, hello: { clusterId, from: self, to: peer, kind: "snapshot" } },
    {
      clock,
      tls: modules.tls,
      handlers: {
        welcomed: welcomed.resolve,
        frame(frame) {
          restartStallTimer();
          if (frame.type === frameTypes.progress) return;
          if (frame.type === frameTypes.resume) resumed.resolve(decodeResume(frame.body, source.offer.bytes));
          else if (frame.type === frameTypes.done) done.resolve();
          else {
            const error = failureIn(frame, peer);
            fail(error);
            // Wakes the pump, which would go on sending to somebody who throws it away.
            dialed.close(error.message);
          }
        },
        closed: (reason) => fail(new PeerError(reason, { code: "peer.disconnected", peer })),
      },
    },
  );
  let stallTimer: Timer | undefined;
  const restartStallTimer = (): void => {
    stallTimer?.cancel();
    stallTimer = clock.at(Instant(clock.now() + stallMs), () =>
      dialed.close("timed out waiting for the snapshot receiver"),
    );
  };
  restartStallTimer();
  const abort = (): void => dialed.close("the member is stopping");
  options.signal.addEventListener("abort", abort, { once: true });
  try {
    const connection = await welcomed.promise;
    connection.write(encodeOffer(source.offer));
    await pump(connection, source, await resumed.promise, restartStallTimer);
    await done.promise;
  } finally {
    options.signal.removeEventListener("abort", abort);
    stallTimer?.cancel();
    dialed.close("the snapshot was sent");
  }
}

/** Ends early, without a word, when the connection closes: the reason comes by the other way. */
async function pump(
  connection: Connection,
  source: SnapshotSource,
  offset: number,
  progress: () => void,
): Promise<void> {
  let at = offset;
  for await (const piece of source.read(offset)) {
    if (connection.isClosed) return;
    connection.write(encodePiece(at, piece, source.offer.checksum === null));
    at += piece.length;
    await connection.drained();
    progress();
  }
  connection.write(encodeFrame(frameTypes.end));
}

function failureIn(frame: Frame, peer: MemberId): PeerError {
  if (frame.type !== frameTypes.failure) {
    throw new PeerCodecError(`unexpected frame type ${frame.type} in response to a snapshot`);
  }
  const failure = decodeBody(frame.body, (reader) => ({ code: reader.text(), text: reader.text() }));
  return new PeerError(failure.text, { code: "peer.call-failed", peer, remote: failure.code });
}
