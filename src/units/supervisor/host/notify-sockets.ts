/** The sockets that sd_notify(3) writes to: one for each service that may, so that the sender need not be looked up. */
import { createHash } from "node:crypto";
import { chmod, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Watched } from "../../../host/readable-watch.ts";
import type { Libc } from "./libc.ts";

export interface Notification {
  readonly pid: number;
  /** `KEY=VALUE` lines. */
  readonly message: ReadonlyMap<string, string>;
}

/** Messages of one service that are taken in one turn of the loop. */
const perTurnMax = 16;

export class NotifySockets {
  readonly #directory: string;
  readonly #libc: Libc;
  readonly #open = new Map<string, { path: string; read: () => void; close: () => void }>();

  constructor(directory: string, libc: Libc) {
    this.#directory = directory;
    this.#libc = libc;
  }

  /** Null while it is not open. */
  pathOf(unit: string): string | null {
    return this.#open.get(unit)?.path ?? null;
  }

  /** Does nothing if it is open. The path is the same each time, also for the next agent. */
  async open(unit: string, listener: (notification: Notification) => void): Promise<void> {
    if (this.#open.has(unit)) return;
    // A socket's path has at most 107 bytes, and a unit's name may have more.
    const name = createHash("sha256").update(unit).digest("hex").slice(0, 16);
    const path = join(this.#directory, name);
    await rm(path, { force: true });
    const socket = this.#libc.listenDatagrams(path);
    let isOpen = true;
    const read = (): void => {
      for (let taken = 0; isOpen && taken < perTurnMax; taken++) {
        const datagram = this.#libc.receive(socket);
        if (!datagram) return;
        listener({ pid: datagram.pid, message: messageOf(datagram.text) });
      }
    };
    const watched: Watched = this.#libc.onReadable(socket, read);
    const close = (): void => {
      isOpen = false;
      watched.close();
      this.#libc.close(socket);
    };
    this.#open.set(unit, { path, read, close });
    // Services with a user of their own write there, too.
    await chmod(path, 0o777);
  }

  /** Hands over what the service has said already, without waiting for the event loop to notice it. */
  read(unit: string): void {
    this.#open.get(unit)?.read();
  }

  close(unit: string): void {
    this.#open.get(unit)?.close();
    this.#open.delete(unit);
  }
}

function messageOf(text: string): Map<string, string> {
  const lines = text.split("\n").filter((line) => line.includes("="));
  return new Map(lines.map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]));
}
