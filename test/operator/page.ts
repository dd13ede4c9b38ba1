/** Reads test/operator/tasks.md: what all tasks share, and each task as a shell script. */
import { readFileSync } from "node:fs";

export interface Task {
  readonly title: string;
  readonly script: string;
  /** It uses ports or files that a machine has only once: `localhost:2379`, /etc/resolv.conf. */
  readonly needsOwnNetwork: boolean;
}

const block = /```sh\n([\s\S]*?)```/g;

/** The first section is for all; every other one with commands is a task. */
export function readTasks(path: URL): { readonly shared: string; readonly tasks: readonly Task[] } {
  const [, ...sections] = readFileSync(path, "utf8").split(/^### /m);
  const read = sections.map((section) => ({
    title: section.slice(0, section.indexOf("\n")),
    script: [...section.matchAll(block)].map(([, lines]) => facts(lines!)).join("\n"),
    needsOwnNetwork: section.includes("<!-- own network -->"),
  }));
  const [shared, ...tasks] = read;
  return { shared: shared!.script, tasks };
}

/**
 * A command with a comment `# says: TEXT` or `# fails: TEXT` below it becomes a call of the function of that name in shell.ts. Several
 * comments belong to one command. All other lines stay what they are.
 */
function facts(lines: string): string {
  const done: string[] = [];
  for (const line of lines.trimEnd().replaceAll("\\\n", "").split("\n")) {
    const [, kind, text] = /^# (says|fails):(?: (.*))?$/.exec(line) ?? [];
    const command = done.pop();
    if (kind === undefined) done.push(...(command === undefined ? [] : [command]), line);
    else if (command?.startsWith(`${kind} `)) done.push(`${command} ${quoted(text ?? "")}`);
    else done.push(`${kind} ${quoted(command ?? "")} ${quoted(text ?? "")}`);
  }
  return done.join("\n");
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
