/** Prints an answer in the form that `--write-out` names. */
import type { Call } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import type { Answers, Printer } from "./answers.ts";
import { joined } from "./pieces.ts";

const printers: Readonly<Record<string, () => Promise<Printer>>> = {
  simple: async () => (await import("./simple.ts")).simple,
  json: async () => (await import("./json.ts")).json,
  fields: async () => (await import("./fields.ts")).fields,
  protobuf: async () => (await import("./protobuf.ts")).protobuf,
  table: async () => (await import("./table.ts")).table,
};

/** Throws CtlError where there is no such form of this answer. */
export async function show<Kind extends keyof Answers>(
  { given, terminal }: Call,
  kind: Kind,
  answer: Answers[Kind],
): Promise<void> {
  const form = given.text("write-out");
  const load = printers[form];
  if (!load) throw new CtlError(exitCode.unsupported, "unsupported output format");
  const print = (await load())[kind];
  if (!print) throw new CtlError(exitCode.unsupported, `${form} not supported as output format`);
  terminal.write(joined(print(answer, { hex: given.yes("hex") })));
}
