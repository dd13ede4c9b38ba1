/** A proxy as the whole of a process: until a signal ends it. */

import type { Logger } from "../base/ports.ts";
import { createLogger } from "../host/logger.ts";

/** Opens it and waits. Rejects with what `open` throws. */
export async function runUntilSignal(
  log: { readonly debug: boolean },
  open: (logger: Logger) => Promise<{ close(): Promise<void> }>,
): Promise<number> {
  const logger = createLogger({ level: log.debug ? "debug" : "info", format: "json" });
  const signaled = new Promise<string>((resolve) => {
    for (const signal of ["SIGTERM", "SIGINT"]) process.once(signal, () => resolve(signal));
  });
  const running = await open(logger);
  const signal = await signaled;
  logger.info({ signal }, "stopping");
  await running.close();
  return 0;
}
