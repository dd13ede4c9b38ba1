/** `update`: a new value for a key that is there. */
import type { Handler } from "../command.ts";
import { ask, keyOf, ttlOf, valueFor } from "./key-command.ts";
import { showAnswer } from "./print.ts";

export const handleUpdate: Handler = async (call) => {
  const key = keyOf(call);
  const form = { value: await valueFor(call), ttl: ttlOf(call) };
  showAnswer(call, await ask(call, { method: "PUT", key, query: { prevExist: true }, form }));
};
