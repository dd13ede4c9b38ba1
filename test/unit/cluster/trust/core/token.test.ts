import { test } from "tap";
import { formatToken, parseToken } from "../../../../../src/cluster/trust/core/token.ts";

const token = {
  role: "worker",
  servers: ["10.0.0.1", "192.168.255.3"],
  pin: "ab".repeat(32),
  id: "0123456789ab",
  secret: "cd".repeat(16),
};
const text = formatToken(token);

test("a token survives copying", async (t) => {
  const wrapped = `${text.slice(0, 40)}\r\n  ${text.slice(40)}`;
  for (const copy of [
    text,
    `${text}\n`,
    `"${text}"`,
    `\u201c${text}\u201d`,
    `\ufeff${text}`,
    wrapped,
    `  sudo agent join ${text}\n`,
  ])
    t.strictSame(parseToken(copy), token);
});

test("a witness's token is that of a server", async (t) => {
  const witness = { ...token, role: "server", isWitness: true };
  t.strictSame(parseToken(formatToken(witness)), witness);
});

test("every change of one character, and every truncation, is detected", async (t) => {
  const isAccepted = (candidate) => {
    try {
      return Boolean(parseToken(candidate));
    } catch (error) {
      return error.code !== "trust.invalid" || error.message.includes(text.slice(12, 30));
    }
  };
  const changed = [...text].flatMap((own, at) =>
    [..."Aa0-_!"]
      .filter((other) => other !== own)
      .map((other) => text.slice(0, at) + other + text.slice(at + 1)),
  );
  const truncated = [...text].map((_, at) => text.slice(0, at));
  t.strictSame([...changed, ...truncated, text + text].filter(isAccepted), []);
  t.throws(() => parseToken(text.replace("argosy1", "argosy2")), /newer release/);
});
