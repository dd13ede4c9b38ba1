/** What the commands on keys have in common: words, values from standard input, and how a refusal is printed. */
import { buffer } from "node:stream/consumers";
import { assert } from "../../../../base/assert.ts";
import type { Call } from "../command.ts";
import { wordOf } from "../words.ts";
import type { V2Cluster } from "./cluster.ts";
import { failed } from "./cluster-error.ts";
import { connect } from "./connect.ts";
import { v2Exit, wrongWords } from "./exit.ts";
import { askKeys, type KeyAnswer, type KeyRequest, type Unchanged } from "./keys.ts";

/** The first word. Throws CtlError. */
export function keyOf({ given }: Call): string {
  const [key] = given.words;
  if (key === undefined) throw wrongWords("key required");
  return key;
}

/** The second word, or else all of standard input. Throws CtlError. */
export async function valueFor({ given, terminal }: Call): Promise<string> {
  const [, word] = given.words;
  const value = word ?? wordOf(await buffer(terminal.chunks()));
  if (word === undefined && value === "") throw wrongWords("value required");
  return value;
}

/** `--ttl` as a field of a form: none unless it is positive. */
export function ttlOf({ given }: Call): number | undefined {
  const seconds = given.whole("ttl");
  return seconds > 0 ? seconds : undefined;
}

/** One request that does not wait for a change. Throws CtlError. */
export async function ask(call: Call, request: KeyRequest): Promise<KeyAnswer> {
  const answer = await askAt(await connect(call), request);
  assert(answer.action !== null, "only a wait request can end without a response");
  return answer;
}

/** Throws CtlError. */
export async function askAt(cluster: V2Cluster, request: KeyRequest): Promise<KeyAnswer | Unchanged> {
  try {
    return await askKeys(cluster, request);
  } catch (error) {
    throw failed(v2Exit.refused, error);
  }
}
