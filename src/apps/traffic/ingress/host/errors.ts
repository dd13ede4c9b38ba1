import { AgentError } from "../../../../base/errors.ts";

/** `proxy.down`: no process listens on the socket. `proxy.stuck`: it runs, but only a restart helps. */
type Code = "proxy.down" | "proxy.stuck" | "proxy.failed";

/** Its message becomes the proxy's `problem`. */
export class ProxyError extends AgentError<{ readonly code: Code }> {
  override readonly name = "ProxyError";
  constructor(message: string, code: Code = "proxy.failed") {
    super(message, { code });
  }
}

export function isDown(error: unknown): boolean {
  return error instanceof ProxyError && error.code === "proxy.down";
}

export function isStuck(error: unknown): boolean {
  return error instanceof ProxyError && error.code === "proxy.stuck";
}
