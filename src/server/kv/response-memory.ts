/** Reserves memory for a client's response before it is built, and for a write before it is proposed, so a rejection changes nothing. */
import type { Claim } from "../../base/memory-account.ts";
import type { Steps } from "../../base/steps.ts";
import { KvError } from "../../store/errors.ts";
import type { CallOptions } from "../../store/kv.ts";
import { responseRejected } from "../../store/wire/status.ts";
import type { Slices } from "./slices.ts";

/** Null if the memory is reserved already. Rejects with `kv.no-memory`. */
export function reserve(memory: Claim | undefined, bytes: number): Promise<void> | null {
  return (
    memory?.reserve(bytes)?.then((isGranted) => {
      if (!isGranted) throw new KvError("kv.no-memory", responseRejected);
    }) ?? null
  );
}

/** The same for a size that is estimated in steps. The agent's own calls are not limited. */
export function reserveSteps(
  size: Steps<number>,
  { memory, signal }: CallOptions,
  slices: Slices,
): Promise<void> | null {
  if (memory === undefined) return null;
  const first = size.next();
  if (first.done) return reserve(memory, first.value);
  return slices.run(size, signal).then(async (bytes) => {
    await reserve(memory, bytes);
  });
}
