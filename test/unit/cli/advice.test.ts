/** Each command that a message recommends exists, and is given its argument and only flags that it has. */
import { globSync, readFileSync } from "node:fs";
import { test } from "tap";
import { root } from "../../../build/platform.ts";
import { loadAllCommands } from "../../../src/cli/agent-commands.ts";

const advice =
  /(?:\b(?:[Rr]un|see|use|with|then) |command: ["`])agent ([a-z](?:(?! agent | or | and )[^,;:"`\n)\\])*)/g;

test("recommended commands and flags exist", async (t) => {
  const all = await loadAllCommands();
  const wrong: string[] = [];
  let count = 0;
  for (const file of globSync(`${root}/src/**/*.ts`))
    for (const [, line] of readFileSync(file, "utf8")
      .replaceAll(/\$\{[^{}`"]*\}/g, "X")
      .matchAll(advice)) {
      const words = line.split(/\.( |$)/)[0].split(" ");
      if (all.otherCommands.includes(words[0])) continue;
      count++;
      let command = all;
      while (command?.commands && /^[a-z]/.test(words[0] ?? "")) {
        const word = words.shift();
        command = command.commands.find(({ name }) => name === word);
      }
      const flags = words.flatMap((word) => /^--(?!help)([a-z][\w-]*)/.exec(word)?.[1] ?? []);
      if (!command || flags.some((flag) => !command.options?.[flag])) wrong.push(`${file}: agent ${line}`);
      else if (command.positionals?.includes("<") && words.length === 0)
        wrong.push(`${file}: agent ${line} lacks its argument`);
    }
  t.ok(count > 100);
  t.strictSame(wrong, []);
});
