/**
 * Waits on the event loop until a descriptor that Node does not know can be read. The one place that uses koffi's wrapper of libuv's poll
 * handle, which has three traps: it swallows an exception of its callback; it ends the watch when the handle is garbage collected; and it
 * aborts the process if the descriptor can be read while Node shuts down, when no JavaScript may run any more.
 */
import type Koffi from "koffi";

export interface Watched {
  /** Nothing is called back after it. Idempotent. To be called before the descriptor is closed. */
  close(): void;
}

/** State of the module, by way of exception: it serves the end of the process, which all agents in it share. */
const open = new Set<Watched>();

/** Calls `ready` in each turn of the loop in which `descriptor` can be read. Does not keep the process alive. */
export function watchReadable(koffi: typeof Koffi, descriptor: number, ready: () => void): Watched {
  const tell = (): void => {
    if (open.has(watched)) ready();
  };
  const handle = koffi.node.poll(descriptor, { readable: true }, () => process.nextTick(tell));
  handle.unref();
  const watched = {
    close(): void {
      handle.close();
      open.delete(watched);
      if (open.size === 0) process.off("exit", closeAll);
    },
  };
  if (open.size === 0) process.on("exit", closeAll);
  open.add(watched);
  return watched;
}

function closeAll(): void {
  for (const watched of open) watched.close();
}
