/** Prints the one line of a command that works on files, in the form that `--write-out` names. */
import { type Line, lineText } from "../../../snapshot/status.ts";
import type { Call } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import { framed } from "./table.ts";

/** Throws CtlError for a form that there is not. */
export function showLine({ given, terminal }: Call, line: Line): void {
  const form = given.text("write-out");
  if (form === "table")
    terminal.out(framed({ header: Object.keys(line.row), rows: [Object.values(line.row)] }).join(""));
  else if (["simple", "json", "fields"].includes(form)) terminal.out(lineText(line, form));
  else
    throw new CtlError(
      exitCode.unsupported,
      form === "protobuf" ? "protobuf not supported as output format" : "unsupported output format",
    );
}
