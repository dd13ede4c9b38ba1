/**
 * Whether an address can be listened on, asked before anything on the machine is changed: an agent whose port is taken
 * must leave no trace.
 */
import { rmSync, statSync } from "node:fs";
import { connect, createServer } from "node:net";
import { AgentError, errnoOf, messageOf } from "../base/errors.ts";
import { type ListenPlace, listenOn } from "../base/listen.ts";

/** `flag` (without dashes) is the one that named the address. */
export class PortError extends AgentError<{
  code: "port.unusable";
  flag: string;
  host: string;
  port: number;
}> {
  override readonly name = "PortError";
}

const problems: Readonly<Record<string, string>> = {
  EADDRINUSE: "is in use; stop the process that is using it or choose another port",
  EADDRNOTAVAIL: "is not an address of this host",
  ENOTFOUND: "cannot be resolved to an address",
  EACCES: "requires root privileges; choose port 1024 or higher",
};

/** Of a unix socket's file. */
const socketProblems: Readonly<Record<string, string>> = {
  EADDRINUSE: "is in use or is not a socket; choose another path",
  ENOENT: "is in a directory that does not exist; create the directory or choose another path",
  EINVAL: "is too long for a socket (107 bytes at most)",
  EACCES: "cannot be created: permission denied; check the directory's owner and mode",
};

/**
 * Throws PortError if a listener cannot be opened at this address now. The file of a unix socket that its process left behind
 * is removed.
 */
export async function assertListenable(flag: string, address: ListenPlace): Promise<void> {
  const { host, port, path } = address;
  const server = createServer();
  try {
    if (path !== undefined) await removeStale(path);
    await listenOn(server, address);
  } catch (cause) {
    const known = path === undefined ? problems : socketProblems;
    const problem = known[errnoOf(cause) ?? ""] ?? messageOf(cause);
    throw new PortError(
      `--${flag}: ${path ?? `${host}:${port}`} ${problem}`,
      { code: "port.unusable", flag, host, port },
      { cause },
    );
  } finally {
    if (server.listening) await new Promise((resolve) => server.close(resolve));
  }
}

/** Only a socket, and only one that nobody answers at. */
async function removeStale(path: string): Promise<void> {
  if (!statSync(path, { throwIfNoEntry: false })?.isSocket()) return;
  const refused = await new Promise<boolean>((resolve) => {
    const socket = connect(path, () => resolve(false));
    socket.on("connect", () => socket.destroy());
    socket.on("error", (error) => resolve(errnoOf(error) === "ECONNREFUSED"));
  });
  if (refused) rmSync(path, { force: true });
}

export function isLocalAddress(host: string): Promise<boolean> {
  return assertListenable("address", { host, port: 0 }).then(
    () => true,
    ({ cause }: Error) => errnoOf(cause) !== "EADDRNOTAVAIL",
  );
}
