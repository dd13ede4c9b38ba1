/** The one line that a command of `etcdutl` has to tell, in the form that `--write-out` names. */
import type { Call } from "../etcdctl/command.ts";
import { CtlError, exitCode } from "../etcdctl/exit.ts";
import { framed } from "../etcdctl/print/table.ts";

export interface Line {
  readonly json: object;
  readonly fields: Readonly<Record<string, string | number>>;
  /** Cells by their headings. */
  readonly row: Readonly<Record<string, string>>;
}

/** Throws CtlError for a form that there is not. */
export function show({ given, terminal }: Call, line: Line): void {
  terminal.out(printed(line, given.text("write-out")));
}

function printed({ json, fields, row }: Line, form: string): string {
  switch (form) {
    case "simple":
      return `${Object.values(row).join(", ")}\n`;
    case "json":
      return `${JSON.stringify(json)}\n`;
    case "fields": {
      const lines = Object.entries(fields).map(([name, value]) => `"${name}" : ${value}\n`);
      return lines.join("");
    }
    case "table":
      return framed({ header: Object.keys(row), rows: [Object.values(row)] }).join("");
    default:
      throw new CtlError(
        exitCode.unsupported,
        form === "protobuf" ? "protobuf not supported as output format" : "unsupported output format",
      );
  }
}

/** Throws CtlError unless there is exactly one argument. */
export function onlyWord({ given }: Call, command: string): string {
  return given.onlyWord(`${command} requires exactly one argument`);
}
