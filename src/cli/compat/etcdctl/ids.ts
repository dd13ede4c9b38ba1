/** Ids on the command line are hexadecimal. */
import { badArguments } from "./exit.ts";
import { parseProblem, wholeOf } from "./flags.ts";

/** Sixteen characters, as leases are shown. A client may choose a negative ID. */
export function leaseId(id: bigint): string {
  const signed = BigInt.asIntN(64, id);
  return signed < 0n ? `-${(-signed).toString(16).padStart(15, "0")}` : signed.toString(16).padStart(16, "0");
}

/** Throws CtlError in etcdctl's words. */
export function parseId(text: string, kind: "lease" | "member"): bigint {
  const { value, problem } = parseHex(text, kind === "lease" ? "ParseInt" : "ParseUint");
  if (problem) throw badArguments(`bad ${kind} ID arg (${problem}), expecting ID in Hex`);
  return value;
}

/** Like `wholeOf`, for a hexadecimal number without a prefix. */
export function parseHex(text: string, parser: "ParseInt" | "ParseUint"): ReturnType<typeof wholeOf> {
  const isUnsigned = parser === "ParseUint";
  if (!(isUnsigned ? /^[0-9a-f]+$/i : /^[+-]?[0-9a-f]+$/i).test(text))
    return { value: 0n, problem: parseProblem(parser, text) };
  const { value, problem } = wholeOf(text.replace(/^[+-]?/, "$&0x"), parser);
  return problem ? { value, problem: parseProblem(parser, text, "value out of range") } : { value };
}
