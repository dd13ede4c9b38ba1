/** What /v2/stats/store shows (etcd.md 14.7): calls of this server's own clients. */
import type { V2Change } from "../../state/v2/v2-client.ts";

/** Operation -> etcd's name. */
const names = {
  get: "gets",
  set: "sets",
  delete: "delete",
  update: "update",
  create: "create",
  "create-in-order": "create",
  "compare-and-swap": "compareAndSwap",
  "compare-and-delete": "compareAndDelete",
} as const satisfies Record<"get" | V2Change["operation"], string>;

export class KeysStatistics {
  readonly #counts = Object.fromEntries(
    Object.values(names).map((name) => [name, { succeeded: 0, failed: 0 }]),
  );

  count(operation: keyof typeof names, ok: boolean): void {
    const counts = this.#counts[names[operation]]!;
    if (ok) counts.succeeded++;
    else counts.failed++;
  }

  /** In etcd's order, but for what ended by itself. */
  all(): Record<string, number> {
    const all: Record<string, number> = {};
    for (const [name, { succeeded, failed }] of Object.entries(this.#counts)) {
      all[`${name}Success`] = succeeded;
      all[`${name}Fail`] = failed;
    }
    return all;
  }
}
