/**
 * Which commands are applied in steps: those that may change or look at very many keys. It is told by what a command names and not by
 * what is there, so it costs a put nothing.
 */
import type { Command } from "./command.ts";
import { isWideChange } from "./v2/change-request.ts";
import type { RequestOp, TxnRequest } from "./wire/messages.ts";

export type WideCommand = Extract<
  Command,
  { readonly kind: "delete-range" | "txn" | "lease-revoke" | "lease-expire" | "v2-change" }
>;

export function isWide(command: Command): command is WideCommand {
  switch (command.kind) {
    case "delete-range":
      return command.request.range_end.length > 0;
    case "txn":
      return hasInterval(command.request);
    case "lease-revoke":
    case "lease-expire":
      return true;
    case "v2-change":
      return isWideChange(command.request);
    default:
      return false;
  }
}

export function hasInterval({ compare, success, failure }: TxnRequest): boolean {
  return compare.some(hasEnd) || success.some(namesInterval) || failure.some(namesInterval);
}

function namesInterval({ request_range, request_delete_range, request_txn }: RequestOp): boolean {
  const keys = request_range ?? request_delete_range;
  return (keys !== undefined && hasEnd(keys)) || (request_txn !== undefined && hasInterval(request_txn));
}

function hasEnd({ range_end }: { readonly range_end: Uint8Array }): boolean {
  return range_end.length > 0;
}
