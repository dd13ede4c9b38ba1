/** The commands that read or change a key or a directory with one request. */
import { escaping, printable } from "../../../../base/printable.ts";
import type { Call, Handler } from "../command.ts";
import { wholeValue } from "../flags.ts";
import { plain } from "./exit.ts";
import { ask, keyOf, ttlOf, valueFor } from "./key-command.ts";
import type { KeyRequest, V2Node } from "./keys.ts";
import { showAnswer } from "./print.ts";

/** `get`: the value of a key. */
export const handleGet: Handler = async (call) => {
  const query = { recursive: false, sorted: call.given.yes("sort"), quorum: call.given.yes("quorum") };
  const answer = await ask(call, { method: "GET", key: keyOf(call), query });
  if (answer.node.dir) throw plain(`${answer.node.key ?? ""}: is a directory`);
  showAnswer(call, answer);
};

/** `ls`: the names in a directory. */
export const handleLs: Handler = async (call) => {
  const { given, terminal } = call;
  const answer = await ask(call, {
    method: "GET",
    key: given.words[0] ?? "/",
    query: { recursive: given.yes("recursive"), sorted: given.yes("sort"), quorum: given.yes("quorum") },
  });
  if (given.text("output") !== "simple") showAnswer(call, answer);
  else if (answer.node.dir) terminal.out(namesBelow(answer.node, given.yes("p") ? "/" : ""));
  else terminal.out(escaping`${answer.node.key ?? ""}\n`);
};

function namesBelow({ nodes = [] }: V2Node, slash: string): string {
  return nodes
    .map((node) => `${printable(node.key ?? "")}${node.dir ? slash : ""}\n${namesBelow(node, slash)}`)
    .join("");
}

/** `set`: a value, whatever was there, or only if that is what was expected. */
export const handleSet: Handler = async (call) => {
  const { given } = call;
  const key = keyOf(call);
  const value = await valueFor(call);
  const prevValue = given.text("swap-with-value") || undefined;
  const prevIndex = BigInt.asUintN(64, wholeValue(given.text("swap-with-index"))) || undefined;
  const answer = await ask(call, {
    method: "PUT",
    key,
    query: { prevValue, prevIndex },
    form: { value, ttl: ttlOf(call) },
    once: prevValue !== undefined || prevIndex !== undefined,
  });
  showAnswer(call, answer);
};

/** `mk`: a key that was not there, or the next one of a queue. */
export const handleMk: Handler = async (call) => {
  const key = keyOf(call);
  const form = { value: await valueFor(call), ttl: ttlOf(call) };
  const answer = call.given.yes("in-order")
    ? await ask(call, { method: "POST", key, query: {}, form, once: true })
    : await ask(call, { method: "PUT", key, query: { prevExist: false }, form, once: true });
  showAnswer(call, answer);
};

/** `update`: a new value for a key that is there. */
export const handleUpdate: Handler = async (call) => {
  const key = keyOf(call);
  const form = { value: await valueFor(call), ttl: ttlOf(call) };
  showAnswer(call, await ask(call, { method: "PUT", key, query: { prevExist: true }, form }));
};

export const handleRm: Handler = (call) => {
  const { given } = call;
  return remove(call, {
    dir: given.yes("dir") || undefined,
    recursive: given.yes("recursive") || undefined,
    prevValue: given.text("with-value") || undefined,
    prevIndex: BigInt.asUintN(64, wholeValue(given.text("with-index"))) || undefined,
  });
};

export const handleRmdir: Handler = (call) => remove(call, { dir: true });

async function remove(call: Call, query: KeyRequest["query"]): Promise<void> {
  const answer = await ask(call, { method: "DELETE", key: keyOf(call), query, once: true });
  if (!answer.node.dir || call.given.text("output") !== "simple") showAnswer(call, answer);
}

/** `mkdir`, `setdir` and `updatedir`: they differ in whether something may, or must, be there. Undefined: either way. */
const putDirectory =
  (prevExist: boolean | undefined): Handler =>
  async (call) => {
    const answer = await ask(call, {
      method: "PUT",
      key: keyOf(call),
      query: { dir: true, prevExist },
      form: { ttl: ttlOf(call) },
      once: prevExist === false,
    });
    // A directory has no value that could be printed.
    if (call.given.text("output") !== "simple") showAnswer(call, answer);
  };

export const handleMkdir = putDirectory(false);
export const handleSetdir = putDirectory(undefined);
export const handleUpdatedir = putDirectory(true);
