/** `agent deploy`: translates the files here, so that errors can name their lines, and sends the specs. */

import { statSync } from "node:fs";
import { ServiceFileError } from "../../apps/formats/problems.ts";
import { readServiceFiles } from "../../apps/formats/read.ts";
import type { DeployRequest, DeployResponse, ServiceChange } from "../../apps/services/core/views.ts";
import { withoutHints } from "../../apps/spec/settings.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, usageError } from "../errors.ts";
import { show } from "../output.ts";
import { changeText, followChanges } from "../service/follow.ts";
import { withImages } from "./images.ts";

/** The leader looks up the images before it responds. */
const timeoutMs = 45_000;

export const handleDeploy: Handler = async (given, terminal) => {
  const envFile = given.maybe("env-file");
  // Node reads the argument of any --env-file before the agent starts, which leaves a pipe empty.
  if (envFile !== undefined && statSync(envFile, { throwIfNoEntry: false })?.isFile() === false)
    throw usageError(
      `--env-file: ${envFile} is not a regular file; pass the variables in the environment instead`,
    );
  try {
    const { environment } = terminal;
    const files = await readServiceFiles(given.list("file"), { environment, envFile });
    const client = await connect(given, terminal);
    const body = await withImages(files, client, given, terminal);
    const response = await submit(body, client).catch((error: unknown) => {
      if (!(error instanceof CliError && error.detail.code === "cli.refused" && error.detail.at)) throw error;
      throw new CliError(files.locate(error.message, error.detail.at), error.detail);
    });
    if (!body.dryRun) return await followChanges(response.changes, client, given, terminal);
    return show(
      given,
      terminal,
      response,
      () => `${response.changes.map(previewText).join("")}Dry run: nothing was changed.\n`,
    );
  } catch (error) {
    if (!(error instanceof ServiceFileError)) throw error;
    terminal.complain(...error.detail.problems.map((problem) => `agent: ${problem}`));
    return 1;
  }
};

/** A leader of an earlier release rejects the fields that are only hints, so it gets the specs without them. */
async function submit(body: DeployRequest, client: ApiClient): Promise<DeployResponse> {
  try {
    return await client.call("POST /argosy/v1/deploys", { body, timeoutMs });
  } catch (error) {
    const at = error instanceof CliError && error.detail.code === "cli.refused" ? error.detail.at : undefined;
    if (!/(\.create|\.limitsRuns|^imageHealth)$/.test(at?.field ?? "")) throw error;
    const services = body.services.map(withoutHints);
    return client.call("POST /argosy/v1/deploys", { body: { ...body, services }, timeoutMs });
  }
}

function previewText(change: ServiceChange): string {
  const counts = new Map<string, number>();
  for (const { host, problem } of change.placement) {
    const place = host === null ? `cannot be placed: ${problem}` : `on ${host}`;
    counts.set(place, (counts.get(place) ?? 0) + 1);
  }
  const placement = [...counts].map(([place, count]) => `${count} replica${count === 1 ? "" : "s"} ${place}`);
  return changeText(change) + [...change.diff, ...placement].map((line) => escaping`  ${line}\n`).join("");
}
