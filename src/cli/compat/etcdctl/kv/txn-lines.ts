/**
 * The lines of `txn`: conditions such as `mod("k") > "0"`, requests such as `put k "two words"`. What stands in double quotes is read as Go
 * reads it (`\n`, `\x00`, `\u00e9`), in single ones as it stands.
 */
import type { Init } from "../../../../store/state/kv.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type RequestOp,
} from "../../../../store/state/wire/messages.ts";
import { flagsOf } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import { FlagError, helpFlag, parseFlags, safeNumber } from "../flags.ts";
import { Given } from "../given.ts";
import { parseHex } from "../ids.ts";
import { bytesOf, wordOf } from "../words.ts";
import { delRequest, getRequest, putRequest } from "./requests.ts";
import { del, get, put } from "./single-requests.ts";

const invalid = (message: string): CtlError => new CtlError(exitCode.invalidInput, message);

const results: Readonly<Record<string, number>> = {
  "=": CompareResult.EQUAL,
  "!=": CompareResult.NOT_EQUAL,
  ">": CompareResult.GREATER,
  "<": CompareResult.LESS,
};

const inQuotes = '"(?:[^"\\\\]|\\\\.)*"';
const comparison = new RegExp(`^([^(]*)\\((${inQuotes})\\)\\s*(\\S+)\\s+(${inQuotes})`, "s");

/** Throws CtlError. */
export function parseCompare(line: string): Init<Compare> {
  const found = comparison.exec(line);
  if (!found) throw invalid(`malformed comparison: ${line}`);
  const [, target, quotedKey, sign, quotedValue] = found;
  const result = results[sign!];
  if (result === undefined) throw invalid(`malformed comparison: ${line} (unknown operator ${sign})`);
  const value = unquoted(quotedValue!);
  const whole = (): number => {
    if (!/^[+-]?\d+$/.test(value)) throw invalid(`invalid txn compare request: ${line}`);
    return safeNumber(value);
  };
  const common = { key: bytesOf(unquoted(quotedKey!)), result };
  switch (target) {
    case "ver":
    case "version":
      return { ...common, target: CompareTarget.VERSION, version: whole() };
    case "c":
    case "create":
      return { ...common, target: CompareTarget.CREATE, create_revision: whole() };
    case "m":
    case "mod":
      return { ...common, target: CompareTarget.MOD, mod_revision: whole() };
    case "val":
    case "value":
      return { ...common, target: CompareTarget.VALUE, value: bytesOf(value) };
    case "lease": {
      const { value: lease, problem } = parseHex(value, "ParseInt");
      if (problem) throw invalid(`invalid txn compare request: ${line}`);
      return { ...common, target: CompareTarget.LEASE, lease };
    }
    default:
      throw invalid(`malformed comparison: ${line} (unknown target ${target})`);
  }
}

/** Throws CtlError. */
export async function parseRequest(line: string): Promise<Init<RequestOp>> {
  const [name, ...words] = wordsOf(line);
  if (words.length === 0) throw invalid(`invalid txn compare request: ${line}`);
  const command = [get, put, del].find((each) => each.name === name);
  if (!command) throw invalid(`invalid txn request: ${line}`);
  const flags = [...flagsOf([command]), helpFlag];
  try {
    const given = new Given(flags, parseFlags(words, flags));
    if (command === get) return { request_range: getRequest(given) };
    if (command === put) return { request_put: await putRequest(given, noInput) };
    return { request_delete_range: delRequest(given) };
  } catch (error) {
    if (error instanceof FlagError) throw invalid(`invalid txn request: ${line} (${error.message})`);
    throw error;
  }
}

/** Standard input has the transaction already. */
const noInput = async (): Promise<never> => {
  throw badArguments("put command needs 1 argument and input from stdin or 2 arguments");
};

const word = new RegExp(`${inQuotes}|'[^']*'|[^'"\\s]\\S*`, "gs");

/** Splits a line as a simple shell would. */
export function wordsOf(line: string): string[] {
  return (line.match(word) ?? []).map((found) => {
    if (found.startsWith('"')) return unquoted(found);
    return found.startsWith("'") ? found.slice(1, -1) : found;
  });
}

const letters: Readonly<Record<string, number>> = {
  a: 7,
  b: 8,
  t: 9,
  n: 10,
  v: 11,
  f: 12,
  r: 13,
  '"': 34,
  "\\": 92,
};
const escapeSequence = /\\(?:x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))/gs;

/** What a Go string literal stands for, quotes taken off. Throws CtlError for an escape that Go does not have. */
export function unquoted(literal: string): string {
  const inner = literal.slice(1, -1);
  const pieces: Uint8Array[] = [];
  let end = 0;
  for (const found of inner.matchAll(escapeSequence)) {
    pieces.push(bytesOf(inner.slice(end, found.index)));
    const [, hex, octal, short, long, letter] = found;
    const code = short ?? long;
    if (code !== undefined) pieces.push(Buffer.from(String.fromCodePoint(Number.parseInt(code, 16))));
    else if (letter !== undefined && letters[letter] === undefined)
      throw invalid(`invalid syntax: ${literal}`);
    else pieces.push(Buffer.of(letter === undefined ? byteOf(hex, octal) : letters[letter]!));
    end = found.index + found[0].length;
  }
  return wordOf(Buffer.concat([...pieces, bytesOf(inner.slice(end))]));
}

function byteOf(hex: string | undefined, octal: string | undefined): number {
  return (hex === undefined ? Number.parseInt(octal!, 8) : Number.parseInt(hex, 16)) & 0xff;
}
