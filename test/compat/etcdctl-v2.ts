/** Plays lines of etcdctl's v2 commands with Debian's program or ours, against a server, and makes what they print comparable. */
import { execFile } from "node:child_process";
import { wordsOf } from "../../src/cli/compat/etcdctl/kv/txn-lines.ts";
import type { Printed } from "./etcdctl.ts";
import { idInHex } from "./ids.ts";
import { callOurs } from "./our-etcdctl.ts";

type Program = (words: readonly string[], input: string) => Promise<Printed>;

export const debianV2: Program = (words, input) =>
  new Promise((resolve) => {
    const env = { PATH: process.env.PATH ?? "", ETCDCTL_API: "2" };
    const child = execFile("etcdctl", words, { env, timeout: 600_000 }, (error, stdout, stderr) =>
      resolve({ stdout, stderr, exitCode: error === null ? 0 : Number(error.code ?? -1) }),
    );
    child.stdin!.on("error", () => {});
    child.stdin!.end(input);
  });

/** By itself it gives a busy machine two and five seconds. Of a flag that is given twice the last one counts. */
const patient = ["--timeout=30s", "--total-timeout=60s"];

export const oursV2: Program = (words, input) => callOurs(words, input, { ETCDCTL_API: "2" });

/** What each line printed, with how it ended. */
export async function playV2(
  program: Program,
  endpoint: string,
  lines: readonly string[],
): Promise<string[]> {
  const run = (words: readonly string[], input = ""): Promise<Printed> =>
    program(
      words[0]?.startsWith("--endpoints") ? words : [`--endpoints=http://${endpoint}`, ...patient, ...words],
      input,
    );
  const { stdout } = await run(["-o", "json", "set", "/first", "1"]);
  const base = Number(/"createdIndex":(\d+)/.exec(stdout)![1]);
  const story: string[] = [];
  for (const line of lines) {
    const [command, input] = line.split(/ <(?: |$)/s) as [string, string?];
    const words = wordsOf(command.replace(/\{\+(\d+)\}/g, (_, further) => String(base + Number(further))));
    const printed = await run(words, input);
    const { exitCode, stdout, stderr } = printed;
    story.push(
      `$ ${line.trim()} -> ${exitCode}\n${common(stdout, base)}--\n${common(stderr, base).trimEnd()}`,
    );
  }
  return story;
}

/** Without what differs from server to server. */
function common(text: string, base: number): string {
  const index = (digits: string): string =>
    Number(digits) >= base ? `base+${Number(digits) - base}` : digits.replace(/^0+(?=.)/, "");
  return (
    text
      // The help is our own; that it comes is what counts.
      .replace(/^(NAME:|etcdctl\b.*\n\n).*/ms, "HELP\n")
      .replace(/(?<=(?:created|modified)Index":|Index: |\/(?=\d{20}))\d+/g, index)
      .replace(/(?<= )\[(\d+)\]$/gm, (_, digits) => `[${index(digits)}]`)
      .replace(/(?<=\[\d+ != )\d+(?=\])/g, index)
      .replace(/"expiration":"[^"]*"/g, '"expiration":TIME')
      // Of a TTL of 1,000 s a busy machine has seconds left.
      .replace(/(?<="ttl":|TTL: )9\d\d\b/g, "1000")
      .replace(/http:\/\/127\.0\.0\.1:\d{4,}/g, "URL")
      .replace(idInHex, "ID")
      // What turns off the echo of a terminal complains that there is none.
      .replace(/^stty: .*\n/gm, "")
  );
}
