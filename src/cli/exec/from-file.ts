/** Lets `agent service run` use a service of an inactive profile, by deploying it without replicas. */
import { ServiceFileError } from "../../apps/spec/formats/problems.ts";
import { exactName, localName } from "../../apps/spec/model/names.ts";
import { isUsageError } from "../../base/errors.ts";
import type { Arguments } from "../command.ts";
import { guessProject, readFiles } from "../deploy/files.ts";
import { deployFiles } from "../deploy/handler.ts";
import { failure, usageError } from "../errors.ts";
import type { Terminal } from "../terminal.ts";

/** Adds the project that an --env-file names, so that the command cannot run in another one. */
export function withTargetProject(given: Arguments, terminal: Terminal): Arguments {
  if (given.maybe("project") !== undefined || given.text("service").includes(".")) return given;
  const { project } = guessProject(given, terminal);
  if (project === undefined && given.list("compose-file").length === 0)
    throw usageError(
      "--env-file does not name a project; add COMPOSE_PROJECT_NAME to it, or pass -p. To set a variable of the command, use --env",
    );
  return given.with({ project });
}

/**
 * Returns the service's name in the cluster. Without -f, it returns null unless this directory's Compose file has the service in a
 * profile, because that file may have nothing to do with the command.
 */
export async function deployForRun(
  typed: string,
  given: Arguments,
  terminal: Terminal,
): Promise<string | null> {
  const [name = "", project] = typed.split(".");
  const isNamed = given.list("compose-file").length > 0;
  const deploy = given.with({ service: [name], project, detach: false, output: "text" });
  const files = await readFiles(deploy, terminal).catch((error: unknown) => {
    if (error instanceof ServiceFileError)
      terminal.complain(...error.detail.problems.map((problem) => `agent: ${problem}`));
    else if (isNamed || !isUsageError(error)) throw error;
  });
  if (!isNamed && !files?.optional.includes(name)) return null;
  // Standard output belongs to the command.
  const { board: _board, ...piped } = terminal;
  const steps: Terminal = {
    ...piped,
    out: (text) => void (text && terminal.complain(...text.trimEnd().split("\n"))),
  };
  const result =
    files &&
    (await deployFiles({ ...files, application: { ...files.application, keepsCount: true } }, deploy, steps));
  const change = result && result.code === 0 && result.changes.find((each) => localName(each.name) === name);
  if (!change) throw failure(`cannot run ${name}, because its deploy failed`);
  return exactName(change.name);
}
