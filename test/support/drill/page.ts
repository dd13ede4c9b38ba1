/** Reads the procedures of a recovery guide, so that a test can run the commands as they are printed. */
import { readFileSync } from "node:fs";

export type Step =
  /** A code block marked `sh HOST`, or `sh HOST fails`. */
  | {
      readonly type: "commands";
      readonly host: string;
      readonly lines: readonly string[];
      readonly fails: boolean;
    }
  /** `<!-- test: WORDS -->`: a fault to inject or a condition to check. Each test defines its own words. */
  | { readonly type: "directive"; readonly words: readonly string[] }
  /** `<!-- says: TEXT -->`: the output of the last command contains the text. */
  | { readonly type: "says"; readonly text: string };

export interface Drill {
  readonly title: string;
  readonly steps: readonly Step[];
}

const pattern = /```sh (h\d+|dev)( fails)?\n([\s\S]*?)```|<!-- test: (.*?) -->|<!-- says: (.*?) -->/g;

/** Every `## ` section that has steps. */
export function readDrills(path: URL): Drill[] {
  const [, ...sections] = readFileSync(path, "utf8").split(/^## /m);
  return sections
    .map((section) => ({
      title: section.slice(0, section.indexOf("\n")),
      steps: [...section.matchAll(pattern)].map(([, host, fails, lines, directive, says]): Step => {
        if (directive !== undefined) return { type: "directive", words: directive.split(" ") };
        if (says !== undefined) return { type: "says", text: says };
        return {
          type: "commands",
          host: host!,
          lines: lines!.trim().split(/\n */),
          fails: fails !== undefined,
        };
      }),
    }))
    .filter((drill) => drill.steps.length > 0);
}

/** The README's commands, each of which follows a prompt such as `h1# `. */
export function readQuickStart(): { host: number; command: string }[] {
  const readme = readFileSync(new URL("../../../README.md", import.meta.url), "utf8");
  return [...readme.matchAll(/^h(\d)# (.*?)(?=^h\d# |^```)/gms)].map(([, host, command]) => ({
    host: Number(host),
    command: command!,
  }));
}
