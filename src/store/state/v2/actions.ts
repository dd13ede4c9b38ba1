/** What happened to a node, as rows and commands have it: numbers are for ever. */
import type { V2Action } from "./v2-client.ts";

export const Action = {
  set: 1,
  create: 2,
  update: 3,
  delete: 4,
  compareAndSwap: 5,
  compareAndDelete: 6,
  expire: 7,
  /** Only the TTL changed: nobody is told. */
  refresh: 8,
} as const;

const names: readonly V2Action[] = [
  "get",
  "set",
  "create",
  "update",
  "delete",
  "compareAndSwap",
  "compareAndDelete",
  "expire",
  "update",
];

export function actionName(action: number): V2Action {
  return names[action]!;
}
