/** From words and flags to requests; `txn` reads its lines with these, too. */
import { prefixEnd } from "../../../../base/bytes.ts";
import type { Init } from "../../../../store/state/kv.ts";
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
} from "../../../../store/state/wire/messages.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import type { Given } from "../given.ts";
import { parseHex } from "../ids.ts";
import { bytesOf } from "../words.ts";

/** The range end that means "everything from here on", and the key that means "from the first". */
const zero = Buffer.of(0);
const oneOrTwo = "command needs one argument as key and an optional argument as range_end";

/** The keys that KEY, RANGE_END, --prefix and --from-key mean. Throws CtlError. */
export function intervalOf(given: Given, command: string): { key: Uint8Array; range_end?: Uint8Array } {
  const [first, end, ...more] = given.words;
  const [prefix, fromKey] = [given.yes("prefix"), given.yes("from-key")];
  if (prefix && fromKey)
    throw badArguments("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  if (first === undefined || (command === "del" && more.length > 0))
    throw badArguments(`${command} ${oneOrTwo}`);
  const key = bytesOf(first);
  if (end !== undefined) {
    if (prefix || fromKey)
      throw badArguments(
        "too many arguments, only accept one argument when `--prefix` or `--from-key` is set",
      );
    return { key, range_end: bytesOf(end) };
  }
  if (prefix) return key.length === 0 ? { key: zero, range_end: zero } : { key, range_end: prefixEnd(key) };
  if (fromKey) return { key: key.length === 0 ? zero : key, range_end: zero };
  return { key };
}

const orders: Readonly<Record<string, number>> = {
  ASCEND: SortOrder.ASCEND,
  DESCEND: SortOrder.DESCEND,
  "": SortOrder.NONE,
};
const targets: Readonly<Record<string, number>> = {
  CREATE: SortTarget.CREATE,
  KEY: SortTarget.KEY,
  MODIFY: SortTarget.MOD,
  VALUE: SortTarget.VALUE,
  VERSION: SortTarget.VERSION,
  "": SortTarget.KEY,
};

export function getRequest(given: Given): Init<RangeRequest> {
  const interval = intervalOf(given, "get");
  const serializable = isSerializable(given);
  for (const kind of ["create", "mod"]) {
    const max = given.whole(`max-${kind}-rev`);
    if (max > 0 && given.whole(`min-${kind}-rev`) > max)
      throw new CtlError(exitCode.unsupported, `--min-${kind}-rev is greater than --max-${kind}-rev`);
  }
  const [order, target] = [given.text("order"), given.text("sort-by")];
  const sort_order = orders[order.toUpperCase()];
  if (sort_order === undefined) throw new CtlError(exitCode.unsupported, `bad sort order ${order}`);
  const sort_target = targets[target.toUpperCase()];
  if (sort_target === undefined) throw new CtlError(exitCode.unsupported, `bad sort target ${target}`);
  return {
    ...interval,
    limit: given.whole("limit"),
    revision: given.whole("rev"),
    min_create_revision: given.whole("min-create-rev"),
    max_create_revision: given.whole("max-create-rev"),
    min_mod_revision: given.whole("min-mod-rev"),
    max_mod_revision: given.whole("max-mod-rev"),
    sort_order,
    sort_target,
    serializable,
    keys_only: given.yes("keys-only"),
  };
}

/** `input` gives the value that is not among the words. */
export async function putRequest(given: Given, input: () => Promise<Uint8Array>): Promise<Init<PutRequest>> {
  const [key, value] = given.words;
  const ignoreValue = given.yes("ignore-value");
  if (key === undefined)
    throw badArguments("put command needs 1 argument and input from stdin or 2 arguments");
  if (ignoreValue && value !== undefined)
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  const { value: lease, problem } = parseHex(given.text("lease"), "ParseInt");
  if (problem) throw badArguments(`bad lease ID (${problem}), expecting ID in Hex`);
  return {
    key: bytesOf(key),
    ...(ignoreValue ? {} : { value: value === undefined ? await input() : bytesOf(value) }),
    lease,
    prev_kv: given.yes("prev-kv"),
    ignore_value: ignoreValue,
    ignore_lease: given.yes("ignore-lease"),
  };
}

export function delRequest(given: Given): Init<DeleteRangeRequest> {
  return { ...intervalOf(given, "del"), prev_kv: given.yes("prev-kv") };
}

/** Reads `--consistency`. Throws CtlError. */
export function isSerializable(given: Given): boolean {
  const consistency = given.text("consistency");
  if (!["l", "s"].includes(consistency))
    throw new CtlError(exitCode.unsupported, `unknown consistency flag "${consistency}"`);
  return consistency === "s";
}
