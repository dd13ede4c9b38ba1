/** `agent project drill`. */
import { parseFiniteSpan } from "../../units/supervisor/core/directives/time-span.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { followOperation, resultOf } from "../operation/follow.ts";
import { show } from "../output.ts";
import { checkProjectName } from "../service/names.ts";

export const handleDrill: Handler = async (given, terminal) => {
  const [name, every] = [given.text("project"), given.maybe("every")];
  checkProjectName(name);
  const everyMs = every === undefined ? undefined : parseFiniteSpan(every);
  if (every !== undefined && typeof everyMs !== "number")
    throw usageError(`--every: "${every}" is not a duration such as 24h or 7d`);
  terminal.outlastReader?.();
  const client = await connect(given, terminal);
  const body = typeof everyMs === "number" ? { everyMs: Math.round(everyMs) } : {};
  const { operation } = await client.call("POST /argosy/v1/projects/:name/drills", {
    params: { name },
    body,
  });
  if (operation === null)
    return show(given, terminal, { operation }, () => `${name} has no scheduled drills.\n`);
  if (given.flag("detach"))
    return show(
      given,
      terminal,
      { operation },
      () => `Follow the drill with agent operation follow ${operation}\n`,
    );
  resultOf(await followOperation(operation, { client, given, terminal }));
  return show(given, terminal, { operation }, () => `The drill of ${name} has passed.\n`);
};
