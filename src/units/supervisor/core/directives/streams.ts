/** Where the input of a process comes from and where its output goes. */
import type { InputSetting, OutputSetting } from "./exec-settings.ts";
import { parseAbsolutePath } from "./values.ts";

export function parseInput(text: string): InputSetting | undefined {
  if (text === "null") return { type: text };
  const path = text.startsWith("file:") ? parseAbsolutePath(text.slice("file:".length)) : undefined;
  return path === undefined ? undefined : { type: "file", path };
}

/** The kernel's log, the syslog of old and a copy on the console all mean our log. */
export function parseOutput(text: string): OutputSetting | undefined {
  if (/^(?:journal|syslog|kmsg)(?:\+console)?$/.test(text)) return { type: "journal" };
  if (text === "null" || text === "inherit") return { type: text };
  const [, way, named = ""] = /^(file|append|truncate):(.*)$/.exec(text) ?? [];
  const path = parseAbsolutePath(named);
  if (path === undefined) return undefined;
  return { type: "file", path, mode: way === "append" || way === "truncate" ? way : "overwrite" };
}
