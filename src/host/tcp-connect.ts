/**
 * Whether TCP gets through: an address that answers at a port, be it open or closed, has accepted the checksums that the kernel, or a
 * device on its behalf, wrote.
 */
import { connect } from "node:net";
import { errnoOf } from "../base/errors.ts";

export type TcpOutcome = "open" | "closed" | "silent" | "unreachable";

/** Connects and hangs up at once. */
export function tcpConnect(
  address: string,
  port: number,
  timeoutMs: number,
  source: string | null = null,
): Promise<TcpOutcome> {
  return new Promise((resolve) => {
    const socket = connect({
      host: address,
      port,
      timeout: timeoutMs,
      ...(source && { localAddress: source }),
    });
    const end = (outcome: TcpOutcome): void => {
      socket.destroy();
      resolve(outcome);
    };
    socket.once("connect", () => end("open"));
    // After a time in which this process stood still, timers come before what has happened meanwhile.
    socket.once("timeout", () => setImmediate(end, "silent"));
    socket.once("error", (error) => end(outcomes[errnoOf(error) ?? ""] ?? "unreachable"));
  });
}

const outcomes: Readonly<Record<string, TcpOutcome>> = { ECONNREFUSED: "closed", ETIMEDOUT: "silent" };
