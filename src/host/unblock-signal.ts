/**
 * With --disable-sigusr1 (sea-config.json) Node leaves SIGUSR1 blocked in every thread, even after process.on("SIGUSR1"). For most commands
 * that amounts to ignoring it, as Go programs do. The agent unblocks it, and then also receives a signal that was sent while it started.
 */
import { constants } from "node:os";
import type { Logger } from "../base/ports.ts";

const SIG_UNBLOCK = 1;
const signalSetBytes = 128;
/** Loading koffi takes about 13 ms, which the first clients should not wait for. */
const delayMs = 200;

/** Unblocks SIGUSR1 in the main thread shortly. Install its handler first. */
export function unblockSigusr1(logger: Logger): void {
  const unblock = async (): Promise<void> => {
    const { libc } = await import("./libc.ts");
    const signals = Buffer.alloc(signalSetBytes);
    signals.writeUInt32LE(1 << (constants.signals.SIGUSR1 - 1));
    libc.func("int pthread_sigmask(int, const void *, void *)")(SIG_UNBLOCK, signals, null);
  };
  const warn = (error: unknown): void =>
    logger.warn({ error }, "SIGUSR1 is ignored; use `agent status` instead");
  setTimeout(() => unblock().catch(warn), delayMs).unref();
}
