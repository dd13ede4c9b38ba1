/** Tells the user before a rollback that it would bring back the old value of a secret. */
import { isatty } from "node:tty";
import { printable } from "../../base/printable.ts";
import type { Arguments } from "../command.ts";
import { failure, usageError } from "../errors.ts";
import type { Terminal } from "../terminal.ts";
import { readLine } from "../volume/confirm.ts";

/** Returns the field for the rollback's request. On a terminal, the user chooses. Throws CliError. */
export async function chooseSecrets(
  preview: () => Promise<{ readonly oldSecrets: readonly string[] }>,
  given: Arguments,
  terminal: Terminal,
): Promise<{ keepSecrets?: true }> {
  const [keeps, restores] = [given.flag("keep-secrets"), given.flag("old-secrets")];
  if (keeps && restores) throw usageError("--keep-secrets and --old-secrets contradict each other; pass one");
  if (restores) return {};
  const { oldSecrets } = await preview();
  if (keeps) return { keepSecrets: true };
  if (oldSecrets.length === 0) return {};
  const notice = `this rollback brings back an old value of ${printable(oldSecrets.join(", "))}`;
  if (!isatty(0) || !(await terminal.screen?.())) {
    terminal.complain(`agent: warning: ${notice}; --keep-secrets keeps the current one`);
    return {};
  }
  terminal.complain(`agent: ${notice}.`, "Type keep for the current value, or old for the old one:");
  const answer = (await readLine(terminal)).toLowerCase();
  if (answer !== "keep" && answer !== "old")
    throw failure("the answer was neither keep nor old; nothing was changed");
  return answer === "keep" ? { keepSecrets: true } : {};
}
