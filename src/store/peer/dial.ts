/** Opens a connection to a member and goes through the greeting: hello out, welcome or refused in. */
import { createConnection, Socket } from "node:net";
import { connect as connectTls, TLSSocket } from "node:tls";
import { Instant } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import { Connection } from "./connection.ts";
import { PeerCodecError } from "./errors.ts";
import { type Frame, frameTypes } from "./frame.ts";
import { decodeRefused, encodeHello, type Hello, refusedFor } from "./handshake.ts";

/** From the first packet to the welcome. */
const greetingMs = 3000;

export interface DialHandlers {
  /** The peer speaks to us. */
  welcomed(connection: Connection): void;
  /** Every later frame. */
  frame(frame: Frame): void;
  /** Once: not connected, refused or closed later; see ConnectionHandlers. */
  closed(reason: string, errno?: string): void;
}

/** `url` is a peer URL such as http://10.0.0.1:2380. Never throws; returns how to give up. */
export function dial(
  options: { readonly url: string; readonly hello: Hello },
  modules: { readonly clock: Clock; readonly handlers: DialHandlers; readonly tls?: Dialing | undefined },
): { close(reason: string): void } {
  const { clock, handlers } = modules;
  let greeted = false;
  const socket = connectTo(options.url, modules.tls);
  const connection = new Connection(
    { socket },
    {
      clock,
      handlers: {
        frame(frame) {
          if (greeted) handlers.frame(frame);
          else if (frame.type === frameTypes.welcome) {
            greeted = true;
            deadline.cancel();
            connection.greeted();
            handlers.welcomed(connection);
          } else if (frame.type === frameTypes.refused) {
            connection.close(refusedFor(decodeRefused(frame.body)));
          } else throw new PeerCodecError(`expected a welcome frame, got frame type ${frame.type}`);
        },
        closed(reason, errno) {
          deadline.cancel();
          // A port rejects a certificate after the handshake, by closing the connection.
          const mayBeRejected =
            !greeted && socket instanceof TLSSocket && socket.readableEnded && socket.bytesRead === 0;
          const hint = "; it may have rejected this member's certificate, so check its log";
          handlers.closed(mayBeRejected ? reason + hint : reason, errno);
        },
      },
    },
  );
  const deadline = clock.at(Instant(clock.now() + greetingMs), () => connection.close("handshake timed out"));
  connection.write(encodeHello(options.hello));
  return connection;
}

/** A socket that is destroyed with the reason where none can be made. */
function connectTo(text: string, tls: Dialing | undefined): Socket {
  const [, scheme, place] = /^(https?|unixs?):\/\/(.+)$/.exec(text) ?? [];
  if (scheme === undefined || place === undefined)
    return new Socket().destroy(new Error(`"${text}" is not a URL`));
  try {
    const target = scheme.startsWith("unix") ? { path: place } : hostAndPort(text);
    if (!scheme.endsWith("s")) return createConnection(target);
    return connectTls({ ...tls?.(), ...target });
  } catch (error) {
    return new Socket().destroy(error instanceof Error ? error : new Error(String(error)));
  }
}

function hostAndPort(text: string): { host: string; port: number } {
  const url = new URL(text);
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || "2380") };
}
