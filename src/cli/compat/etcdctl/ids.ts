/** Ids on the command line are hexadecimal. */
import { badArguments } from "./exit.ts";
import { parseProblem } from "./flags.ts";

/** Sixteen characters, as leases are shown. A client may choose a negative ID. */
export function leaseId(id: bigint): string {
  const signed = BigInt.asIntN(64, id);
  return signed < 0n ? `-${(-signed).toString(16).padStart(15, "0")}` : signed.toString(16).padStart(16, "0");
}

/** Throws CtlError in etcdctl's words. */
export function parseLeaseId(text: string): bigint {
  const problem = hexProblem(text, "ParseInt", 63);
  if (problem) throw badArguments(`bad lease ID arg (${problem}), expecting ID in Hex`);
  return hexValue(text);
}

/** Throws CtlError in etcdctl's words. */
export function parseMemberId(text: string): bigint {
  const problem = hexProblem(text, "ParseUint", 64);
  if (problem) throw badArguments(`bad member ID arg (${problem}), expecting ID in Hex`);
  return BigInt(`0x${text}`);
}

/** Why `text` is no hexadecimal number of so many bits; undefined if it is one. */
export function hexProblem(text: string, parser: string, bits: number): string | undefined {
  if (!(parser === "ParseInt" ? /^[+-]?[0-9a-f]+$/i : /^[0-9a-f]+$/i).test(text))
    return parseProblem(parser, text);
  const [value, limit] = [hexValue(text), 1n << BigInt(bits)];
  return value >= limit || value < -limit ? parseProblem(parser, text, "value out of range") : undefined;
}

/** The value of a text that `hexProblem` accepts. */
export function hexValue(text: string): bigint {
  const magnitude = BigInt(`0x${text.replace(/^[+-]/, "")}`);
  return text.startsWith("-") ? -magnitude : magnitude;
}
