/** Passwords that are asked for: at the terminal without showing them, else a line of standard input. */
import type { Terminal } from "../../terminal.ts";
import { badArguments } from "./exit.ts";
import { Lines } from "./input.ts";

/** Asks once for each prompt, in order. */
export async function askPasswords(terminal: Terminal, prompts: readonly string[]): Promise<string[]> {
  const answers: string[] = [];
  let lines: Lines | undefined;
  for (const prompt of prompts) {
    const typed = lines ? null : await terminal.secret(prompt);
    if (typed !== null) {
      answers.push(typed);
      continue;
    }
    lines ??= new Lines(terminal);
    terminal.out(`${prompt}\n`);
    answers.push((await lines.next()) ?? lines.rest);
  }
  return answers;
}

/** A new password, typed twice. */
export async function newPassword(terminal: Terminal, user: string): Promise<string> {
  const [first, second] = await askPasswords(terminal, [
    `Password of ${user}: `,
    `Type password of ${user} again for confirmation: `,
  ]);
  if (first === "") throw badArguments("empty password");
  if (first !== second) throw badArguments("given passwords are different");
  return first!;
}
