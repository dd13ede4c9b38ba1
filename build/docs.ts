/** `npm run docs`: writes docs/reference/flags.md from the flag table. A test fails while the page is out of date. */
import { writeFileSync } from "node:fs";
import { type Flag, flagGroups } from "../src/agent/config/flags.ts";
import { variableOf } from "../src/cli/environment.ts";
import { root } from "./platform.ts";

export const flagReferencePath: string = `${root}docs/reference/flags.md`;

const introduction = `# Flags of \`agent run\`

<!-- Generated from src/agent/config/flags.ts by \`npm run docs\`. Do not edit. -->

A flag can be set in three places. The first one that sets it wins:

1. On the command line: \`--data-dir /var/lib/argosy\`.
2. In the environment: \`${variableOf("data-dir")}=/var/lib/argosy\`. The variable of \`--agent-ttl\` is \`${variableOf("agent-ttl")}\`. An empty
   variable counts as unset.
3. In the file named by \`--config-file\`: \`data-dir = /var/lib/argosy\`.

Turn a boolean on with \`--flag\` and off with \`--flag=false\`. Durations use Go's syntax, such as \`500ms\` or \`1m30s\`.
For the flags of other commands, run \`agent COMMAND --help\`.
`;

export function flagReference(): string {
  const sections = Object.entries(flagGroups).map(([group, flags]) => {
    const rows = Object.entries<Flag>(flags).map(
      ([name, flag]) => `| ${cellsOf(name, flag).join(" | ")} |\n`,
    );
    return `\n## ${group}\n\n| Flag | Type | Default | Description |\n|---|---|---|---|\n${rows.join("")}`;
  });
  return introduction + sections.join("");
}

function cellsOf(name: string, [value, help, details = {}]: Flag): string[] {
  const sentences = [
    help,
    ...(details.repeatable ? ["Can be repeated"] : []),
    ...(details.aliases ?? []).map((alias) => `Alias: --${alias}`),
  ];
  return [
    `\`--${name}\``,
    value.accepts === undefined ? value.type : `${value.type} (${value.accepts})`,
    markdown(details.derivedDefault ?? "") || (value.default === undefined ? "" : `\`${value.default}\``),
    markdown(`${sentences.join(". ")}.`),
  ];
}

/** Flags become code, and characters that mean something in Markdown are escaped. */
function markdown(text: string): string {
  return text.replace(/[*_|<]/g, "\\$&").replace(/(?<![\w-])--[a-z][a-z0-9-]*/g, "`$&`");
}

if (import.meta.main) writeFileSync(flagReferencePath, flagReference());
