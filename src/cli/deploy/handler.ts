/** `agent deploy`: translates the files here, so that errors can name their lines, and sends the specs. */

import { existsSync, statSync } from "node:fs";
import { fileError, type Origin, ServiceFileError } from "../../apps/formats/problems.ts";
import { readServiceFiles } from "../../apps/formats/read.ts";
import type { DeployRequest, DeployResponse } from "../../apps/services/core/views.ts";
import { type Application, needsProjects } from "../../apps/spec/application.ts";
import { exactName } from "../../apps/spec/names.ts";
import { fallbackNotes, withoutNewerOptions } from "../../apps/spec/proxy-labels.ts";
import { withoutHints, withoutStartPeriodFlag } from "../../apps/spec/settings.ts";
import type { ServiceSpec } from "../../apps/spec/spec.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, failure, usageError } from "../errors.ts";
import { forSteps, show } from "../output.ts";
import { removeServices } from "../service/change.ts";
import { followChanges } from "../service/follow.ts";
import { checkProjectName } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { withImages } from "./images.ts";
import { previewText } from "./preview.ts";
import { showRoutes } from "./routes.ts";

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
    const project = given.maybe("project");
    if (project !== undefined) checkProjectName(project);
    const merges = given.list("compose-file").length > 0 || given.list("file").length === 0;
    const files = await readServiceFiles(filesOf(given, terminal), {
      environment,
      envFile,
      project,
      merges,
      profiles: given.list("profile"),
    });
    for (const note of files.notes) terminal.complain(`agent: ${note}`);
    const client = await connect(given, terminal);
    if (files.needsEncryption) await assertEncrypted(files.needsEncryption, client);
    const application = {
      ...files.application,
      prune: given.flag("prune"),
      replace: given.flag("replace"),
      startEmpty: given.flag("start-empty"),
    };
    const body = {
      ...(await withImages(files, client, given, terminal)),
      application,
      ...(given.flag("force") && { force: true }),
    };
    const response = await submit(body, client, terminal, (spec) =>
      withoutHints(application.compose ? spec : withOwnVolumes(spec, files.specs)),
    ).catch((error: unknown) => {
      if (!(error instanceof CliError && error.detail.code === "cli.refused" && error.detail.at)) throw error;
      throw new CliError(files.locate(error.message, error.detail.at), error.detail);
    });
    const { changes, orphans = [], notes = [] } = response;
    for (const note of notes) terminal.complain(`agent: note: ${note}`);
    if (orphans.length > 0 && (body.dryRun || !application.prune))
      terminal.complain(
        `agent: note: the files no longer define ${orphans.join(", ")}, which --prune removes`,
      );
    if (!body.dryRun) {
      const code = await followChanges(changes, client, given, terminal, orphans);
      if (code !== 0) return code;
      const steps = forSteps(given, terminal);
      const removed = application.prune
        ? await removeServices(orphans.map(exactName), client, given, steps)
        : null;
      const hasRoutes = body.services.some(({ routes }) => routes) || application.labelRoutes?.length;
      if (hasRoutes && !given.flag("detach"))
        await showRoutes(
          changes.map(({ name }) => name).filter((name) => !orphans.includes(name)),
          client,
          steps,
        );
      return removed?.code ?? 0;
    }
    return show(given, terminal, response, () => previewText(changes, orphans, given.flag("show-values")));
  } catch (error) {
    if (!(error instanceof ServiceFileError)) throw error;
    terminal.complain(...error.detail.problems.map((problem) => `agent: ${problem}`));
    return 1;
  }
};

/** Without arguments, the files that Compose would read. */
function filesOf(given: Arguments, terminal: Terminal): string[] {
  const named = [...given.list("file"), ...given.list("compose-file")];
  const overrideOf = (file: string): string[] =>
    ["yaml", "yml"]
      .map((type) => file.replace(/(?<=compose)\.ya?ml$/, `.override.${type}`))
      .filter((each) => each !== file && existsSync(each))
      .slice(0, 1);
  for (const override of named.length === 1 ? overrideOf(named[0]!) : [])
    terminal.complain(`agent: note: ${override} is not used; to merge it, name it too`);
  if (named.length > 0) return named;
  if (terminal.environment.COMPOSE_FILE) return terminal.environment.COMPOSE_FILE.split(":");
  const found = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"].find((file) =>
    existsSync(file),
  );
  if (!found)
    throw usageError(
      "agent deploy: missing argument <file>, and there is no compose.yaml here; see agent deploy --help",
    );
  return [found, ...overrideOf(found)];
}

async function assertEncrypted(origin: Origin, client: ApiClient): Promise<void> {
  const leases = await client.call("GET /argosy/v1/network/leases");
  if (leases.length === 0 || leases.some(({ backend }) => backend !== "wireguard"))
    throw fileError(
      origin,
      `${origin.key}: this cluster's overlay is not encrypted; switch it to the wireguard backend, or remove the option`,
    );
}

/** An earlier release rejects `application` and the fields that are only hints, so it gets the request without them. */
async function submit(
  body: DeployRequest,
  client: ApiClient,
  terminal: Terminal,
  simplify?: (spec: ServiceSpec) => ServiceSpec,
): Promise<DeployResponse> {
  try {
    return await client.call("POST /argosy/v1/deploys", { body, timeoutMs });
  } catch (error) {
    if (!(error instanceof CliError && error.detail.code === "cli.refused")) throw error;
    const { application, ...plain } = body;
    // Those releases have no error code for this.
    const lacksProjects = error.message.includes('unknown field "application"');
    if (application?.labelRoutes && (lacksProjects || error.detail.at?.field === "application.labelRoutes")) {
      terminal.complain(
        "agent: note: Traefik and Caddy labels make no routes until all servers are upgraded",
      );
      return submit({ ...body, application: withoutLabelRoutes(application) }, client, terminal, simplify);
    }
    const notes = fallbackNotes(application?.labelRoutes?.flatMap(({ routes }) => routes) ?? []);
    if (notes.length > 0 && error.detail.at?.field.startsWith("application.labelRoutes.")) {
      terminal.complain(...notes.map((note) => `agent: note: ${note}`));
      const labelRoutes = application!.labelRoutes!.map(({ service, routes }) => ({
        service,
        routes: routes.map(withoutNewerOptions),
      }));
      return submit({ ...body, application: { ...application!, labelRoutes } }, client, terminal, simplify);
    }
    if (application && lacksProjects) {
      if (needsProjects(application))
        throw failure("the server runs a release without projects and stored files; upgrade all servers");
      return submit(plain, client, terminal, simplify);
    }
    if (error.detail.at?.field === "rollout.keepsStartPeriod")
      return submit(
        { ...body, services: body.services.map(withoutStartPeriodFlag) },
        client,
        terminal,
        simplify,
      );
    if (
      !simplify ||
      !/(\.create|\.owner|\.dockerResolver|\.limitsRuns|^(imageHealth|limitsOnly|mayComplete))$/.test(
        error.detail.at?.field ?? "",
      )
    )
      throw error;
    return submit({ ...body, services: body.services.map(simplify) }, client, terminal);
  }
}

function withoutLabelRoutes({ labelRoutes = [], secrets, ...rest }: Application): Application {
  const generated = new Set(labelRoutes.flatMap(({ routes }) => routes.map(({ basicAuth }) => basicAuth)));
  return { ...rest, secrets: secrets.filter(({ name }) => !generated.has(name)) };
}

/** In an earlier release, Quadlet files that name the same volume each have their own. */
function withOwnVolumes(spec: ServiceSpec, all: readonly ServiceSpec[]): ServiceSpec {
  const volumes = spec.volumes.map((mount) => {
    const { owner, ...own } = mount;
    return all.some(({ name, volumes }) => name === owner && volumes.some((each) => each.owner === name))
      ? own
      : mount;
  });
  return { ...spec, volumes };
}
