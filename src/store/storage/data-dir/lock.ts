/**
 * One process for each data directory. The lock is a listening unix socket, DATA/member/lock: whoever can connect to it knows
 * that its owner lives, and after any kind of death the kernel refuses the connection, so it cannot go stale and no pid
 * is compared across namespaces. Node offers no flock, and koffi for this alone would cost 13 ms and 7 MB.
 *
 * A dead lock's file has to be removed before the next owner can listen there, and who removes it must not meet one that came to life
 * since he looked. So he first binds a second socket, without a file, whose name is that of the directory's inode: the kernel lets
 * one process of a network namespace have it. Of two namespaces that share a disk, leveldb's own lock refuses the second.
 */
import { open, unlink } from "node:fs/promises";
import { createConnection, createServer, type Server } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { errnoOf, unlessMissing } from "../../../base/errors.ts";
import { DataDirError } from "./errors.ts";

/** Somebody else who removes a dead lock is through within some milliseconds. */
const attemptsMax = 100;
const attemptMs = 10;

/** Held until `release`, or until the process ends. */
export interface DirectoryLock {
  release(): Promise<void>;
}

/** Throws DataDirError `data-dir.locked`. */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  // A socket path has at most 107 bytes, a data directory may be longer: so it is named through its descriptor.
  const handle = await open(directory, "r");
  const path = `/proc/self/fd/${handle.fd}/lock`;
  try {
    const { dev, ino } = await handle.stat();
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      let server = await tryListen(path);
      if (!server && (await isListening(path))) break;
      server ??= await takeDead(path, `\0argosy-lock-${dev}-${ino}`);
      if (server) return { release: () => close(server).finally(() => handle.close()) };
      await delay(attemptMs);
    }
  } catch (error) {
    await handle.close();
    throw error;
  }
  await handle.close();
  throw new DataDirError(
    `${directory} is in use by another agent; stop that agent, or use a different --data-dir`,
    { code: "data-dir.locked", path: directory },
  );
}

/** Takes over a lock that nobody holds. Null if another process is at it, or was. */
async function takeDead(path: string, name: string): Promise<Server | null> {
  const turn = await tryListen(name);
  if (turn === null) return null;
  try {
    // Who was at it before us may hold the lock by now.
    if (await isListening(path)) return null;
    await unlessMissing(unlink(path));
    // In the same turn: between its bind and its listen a live socket refuses as a dead one does.
    return await tryListen(path);
  } finally {
    await close(turn);
  }
}

/** Null if something is at `path`. */
function tryListen(path: string): Promise<Server | null> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error) => {
      if (errnoOf(error) === "EADDRINUSE") resolve(null);
      else reject(error);
    });
    server.listen(path, () => resolve(server.unref()));
  });
}

/** True if a process listens on the unix socket, or if that cannot be ruled out (a full backlog). */
export function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection(path);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", (error) => {
      socket.destroy();
      const errno = errnoOf(error);
      resolve(errno !== "ECONNREFUSED" && errno !== "ENOENT" && errno !== "ENOTSOCK");
    });
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
