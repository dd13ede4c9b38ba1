/** The thread that sums up (digest-thread.ts): every piece comes with its memory, which goes back with the word that it was taken in. */
import { createHash } from "node:crypto";
import { parentPort } from "node:worker_threads";
import type { DigestAnswer, DigestRequest } from "./protocol.ts";

const port = parentPort!;
const sum = createHash("sha256");

port.on("message", ({ memory, bytes, last }: DigestRequest) => {
  sum.update(new Uint8Array(memory, 0, bytes));
  const answer: DigestAnswer = { memory, digest: last ? sum.digest() : null };
  port.postMessage(answer, [memory]);
});
