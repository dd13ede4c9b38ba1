/** The client's part in the check of a project's input files (apps/deploy/services/core/inputs.ts). */

import { assertNoInputLacks } from "../../apps/deploy/services/core/inputs.ts";
import type { ServiceFiles } from "../../apps/spec/formats/read.ts";
import { ServiceError } from "../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../cluster/trust/core/project-patterns.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { CliError } from "../errors.ts";
import { expectedProject } from "../release/origin.ts";

/** The leader would refuse the deploy too, but only after the build. Throws CliError. */
export async function checkInputsEarly(
  { application, sources }: ServiceFiles,
  client: ApiClient,
  given: Arguments,
): Promise<void> {
  const builds = [...sources.values()].some(
    ({ build, alwaysBuilds }) => build && (alwaysBuilds || given.flag("build")),
  );
  const name = builds ? await expectedProject(application, client) : undefined;
  if (name === undefined || name === defaultProject) return;
  const source = (await client.find("GET /argosy/v1/projects/:name", { params: { name } }))?.source;
  // Without a name, a file from elsewhere may belong in the default project.
  if (application.project === undefined && source?.path !== application.path) return;
  try {
    assertNoInputLacks(name, source?.inputs, application.inputs);
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    throw new CliError(error.message, { code: "cli.refused", status: 409 });
  }
}
