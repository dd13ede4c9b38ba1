/** Reads docs/guide/disaster-recovery.md: the drills, and in each the steps in their order. */
import { readFileSync } from "node:fs";

/** What happens next: an operator types commands on a host, or something happens to the world, or the last output said something. */
export type Step =
  | {
      readonly type: "commands";
      readonly host: string;
      readonly lines: readonly string[];
      readonly fails: boolean;
    }
  | { readonly type: "world"; readonly words: readonly string[] }
  | { readonly type: "says"; readonly text: string };

export interface Drill {
  readonly title: string;
  readonly steps: readonly Step[];
}

const pattern = /```sh (h\d+)( fails)?\n([\s\S]*?)```|<!-- world: (.*?) -->|<!-- says: (.*?) -->/g;

/** Every `## ` section that has steps. Commands are blocks ```sh HOST, the rest stands in comments. */
export function readDrills(path: URL): Drill[] {
  const [, ...sections] = readFileSync(path, "utf8").split(/^## /m);
  return sections
    .map((section) => ({
      title: section.slice(0, section.indexOf("\n")),
      steps: [...section.matchAll(pattern)].map(([, host, fails, lines, world, says]): Step => {
        if (world !== undefined) return { type: "world", words: world.split(" ") };
        if (says !== undefined) return { type: "says", text: says };
        return {
          type: "commands",
          host: host!,
          lines: lines!.trim().split("\n"),
          fails: fails !== undefined,
        };
      }),
    }))
    .filter((drill) => drill.steps.length > 0);
}
