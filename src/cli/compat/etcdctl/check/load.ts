/** What both checks share: the sizes to choose from, many clients that put, and tidying up. */
import { randomBytes } from "node:crypto";
import { performance } from "node:perf_hooks";
import { prefixEnd } from "../../../../base/bytes.ts";
import { KvError } from "../../../../store/state/errors.ts";
import type { Call } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import { refusalOf } from "../refusal.ts";
import { type Servers, type Target, withTarget } from "../servers.ts";
import { bytesOf } from "../words.ts";

const names: Readonly<Record<string, string>> = { small: "s", medium: "m", large: "l", xLarge: "xl" };

const tellEveryMs = 10_000;

/** The size that `--load` names. Throws CtlError. */
export function sizeOf<Size>({ given }: Call, sizes: Readonly<Record<string, Size>>): Size {
  const load = given.text("load");
  const size = sizes[names[load] ?? load];
  if (!size) throw new CtlError(exitCode.unsupported, `unknown load option ${load}`);
  return size;
}

export interface Outcome {
  /** Of each put, in seconds. */
  readonly took: readonly number[];
  /** How often each refusal came. */
  readonly refusals: ReadonlyMap<string, number>;
}

export interface Load {
  readonly clients: number;
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** Resolves when the next put may go; false: that was the last. */
  next(): Promise<boolean>;
}

/** Puts random keys below `prefix` with so many connections, until `next` says that it is enough. */
export async function putMany(call: Call, target: Target, prefix: string, load: Load): Promise<Outcome> {
  const took: number[] = [];
  const refusals = new Map<string, number>();
  const value = Buffer.alloc(load.valueBytes);
  const client = async ({ kv, options }: Servers): Promise<void> => {
    while (await load.next()) {
      const key = Buffer.concat([bytesOf(prefix), randomBytes(8), Buffer.alloc(load.keyBytes - 8)]);
      const start = performance.now();
      try {
        await kv.put({ key, value }, options);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        const refusal = refusalOf(error);
        refusals.set(refusal, (refusals.get(refusal) ?? 0) + 1);
      }
      took.push((performance.now() - start) / 1000);
    }
  };
  await Promise.all(
    Array.from({ length: load.clients }, () => withTarget(call, target, client, { patient: true })),
  );
  return { took, refusals };
}

/** Says now and then how far `work` is: on standard error, so that what is printed stays the verdict. */
export async function telling<Result>(
  { terminal }: Call,
  howFar: () => string,
  work: Promise<Result>,
): Promise<Result> {
  const timer = setInterval(() => terminal.complain(howFar()), tellEveryMs);
  try {
    return await work;
  } finally {
    clearInterval(timer);
  }
}

/** Throws CtlError: nothing is deleted that was there before. */
export async function refuseKeys({ kv, options }: Servers, prefix: string): Promise<void> {
  const { kvs } = await kv.range({ ...below(prefix), limit: 1 }, options);
  if (kvs.length > 0)
    throw new CtlError(
      exitCode.invalidInput,
      `prefix ${JSON.stringify(prefix)} has keys. Delete with etcdctl del --prefix ${prefix} first`,
    );
}

/** Deletes what the check wrote, and forgets it as far as the flags say. */
export async function tidyUp(call: Call, target: Target, prefix: string): Promise<void> {
  const { given, terminal } = call;
  await withTarget(
    call,
    target,
    async ({ kv, options }) => {
      const { header } = await kv.deleteRange(below(prefix), options);
      const revision = header?.revision ?? 0;
      if (!given.yes("auto-compact")) return;
      terminal.out(`Compacting with revision ${revision}\n`);
      await kv.compact({ revision, physical: true }, options);
      terminal.out(`Compacted with revision ${revision}\n`);
    },
    { patient: true },
  );
  if (!given.yes("auto-defrag")) return;
  for (const endpoint of target.endpoints) {
    terminal.out(`Defragmenting ${JSON.stringify(endpoint)}\n`);
    await withTarget(call, { ...target, endpoints: [endpoint] }, ({ kv, options }) =>
      kv.call("Defragment", {}, options),
    );
    terminal.out(`Defragmented ${JSON.stringify(endpoint)}\n`);
  }
}

/** Says what was refused; true if nothing was. */
export function sayRefusals({ terminal }: Call, { refusals }: Outcome): boolean {
  if (refusals.size === 0) return true;
  terminal.out("FAIL: too many errors\n");
  for (const [refusal, times] of refusals) terminal.out(`FAIL: ERROR(${refusal}) -> ${times}\n`);
  return false;
}

function below(prefix: string): { key: Uint8Array; range_end: Uint8Array } {
  const key = bytesOf(prefix);
  return { key, range_end: prefixEnd(key) };
}
