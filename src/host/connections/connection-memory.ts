/** The memory account of a client's socket, for whichever protocol takes the socket over. */
import type { Socket } from "node:net";
import { type Account, MemoryKind } from "../../base/memory-account.ts";
import { MemoryBudget } from "../../base/memory-budget.ts";

/** What an idle connection costs. */
const connectionBytes = 12 * 1024;
export const tlsConnectionBytes: number = 48 * 1024;

const accounts = new WeakMap<Socket, Account>();

/** The account is closed with the socket. */
export function openAccount(budget: MemoryBudget, socket: Socket, bytes: number = connectionBytes): Account {
  const account = budget.open({
    address: socket.remoteAddress,
    transferred: () => socket.bytesRead + socket.bytesWritten - socket.writableLength,
    resume() {},
    drop: () => void socket.destroy(),
  });
  account.add(MemoryKind.connections, bytes);
  accounts.set(socket, account);
  socket.on("close", () => account.close());
  return account;
}

/** A request carried by HTTP/2 uses the account of the real connection. A socket that no listener accepted is not limited. */
export function accountOf(socket: Socket & { carriedBy?: Socket | undefined }): Account {
  return accounts.get(socket.carriedBy ?? socket) ?? openAccount(MemoryBudget.unlimited(), socket);
}
