/** `mk`: a key that was not there, or the next one of a queue. */
import type { Handler } from "../command.ts";
import { ask, keyOf, ttlOf, valueFor } from "./key-command.ts";
import { showAnswer } from "./print.ts";

export const handleMk: Handler = async (call) => {
  const key = keyOf(call);
  const form = { value: await valueFor(call), ttl: ttlOf(call) };
  const answer = call.given.yes("in-order")
    ? await ask(call, { method: "POST", key, query: {}, form, once: true })
    : await ask(call, { method: "PUT", key, query: { prevExist: false }, form, once: true });
  showAnswer(call, answer);
};
