/** `set`: a value, whatever was there, or only if that is what was expected. */
import type { Handler } from "../command.ts";
import { wholeValue } from "../flags.ts";
import { ask, keyOf, ttlOf, valueFor } from "./key-command.ts";
import { showAnswer } from "./print.ts";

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
