/** `agent deploy`: translates the files here, so that errors can name their lines, and sends the specs. */

import { basename } from "node:path";
import { isatty } from "node:tty";
import type { DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import type { ClientFailure } from "../../apps/rollout/releases/core/views.ts";
import { fileError, type Origin, ServiceFileError } from "../../apps/spec/formats/problems.ts";
import type { ServiceFiles } from "../../apps/spec/formats/read.ts";
import { type Application, lifetimeMsMax, withDependencies } from "../../apps/spec/model/application.ts";
import { localName } from "../../apps/spec/model/names.ts";
import { noteId, noteIdsMax } from "../../apps/spec/model/notes.ts";
import { parseFiniteSpan } from "../../units/supervisor/core/directives/time-span.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, usageError } from "../errors.ts";
import { forSteps, show } from "../output.ts";
import { followRelease } from "../project/change.ts";
import { messageOf, originOf, reportFailure } from "../release/origin.ts";
import { checkProjectName } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { guessProject, readFiles } from "./files.ts";
import { withImages } from "./images.ts";
import { checkInputsEarly } from "./inputs.ts";
import { showNotes } from "./notes.ts";
import { forOlderServers } from "./older-servers.ts";
import { previewText } from "./preview.ts";
import { builtServices, withProjectImages } from "./project-images.ts";
import { showRoutes } from "./routes.ts";

/** The leader looks up the images before it responds. */
const deployTimeoutMs = 45_000;

export const handleDeploy: Handler = async (given, terminal) => {
  terminal.outlastReader?.();
  const imagesFrom = given.maybe("images-from");
  if (imagesFrom !== undefined) checkProjectName(imagesFrom);
  if (imagesFrom !== undefined && (given.flag("build") || given.flag("pull")))
    throw usageError("--images-from cannot be combined with --build or --pull");
  const message = messageOf(given);
  try {
    const files = await readFiles(given, terminal).catch(async (error: unknown) => {
      // On a terminal, connecting may ask for a password.
      if (error instanceof ServiceFileError && !given.flag("dry-run") && !isatty(0)) {
        const { directory, ...guess } = guessProject(given, terminal);
        const release = await originOf(directory, message);
        await reportFailure({ ...guess, directory: basename(directory), failure: "files", release }, () =>
          connect(given, terminal),
        );
      }
      throw error;
    });
    const release = await originOf(files.directory, message);
    const application = {
      ...files.application,
      ...(Object.keys(release).length > 0 && { release }),
      ...(imagesFrom !== undefined && { imagesFrom }),
    };
    return (await deployFiles({ ...files, application }, given, terminal)).code;
  } catch (error) {
    if (!(error instanceof ServiceFileError)) throw error;
    terminal.complain(...error.detail.problems.map((problem) => `agent: ${problem}`));
    return 1;
  }
};

export async function deployFiles(
  files: ServiceFiles,
  given: Arguments,
  terminal: Terminal,
): Promise<{ code: number; changes: DeployResponse["changes"] }> {
  const { client, specs, accepted } = await submit(files, given, terminal).catch((error: unknown) => {
    // A note may explain the error.
    for (const note of files.notes) terminal.complain(`agent: ${note}`);
    throw error;
  });
  const response = showNotes(files.notes, accepted, { client, given, terminal });
  const { changes, orphans = [] } = response;
  if (given.flag("dry-run"))
    return {
      code: show(given, terminal, response, () => previewText(response, given.flag("show-values"))),
      changes,
    };
  const { application } = files;
  const hasRoutes = specs.some(({ routes }) => routes) || application.labelRoutes?.length;
  const code = await followRelease(
    response,
    { client, given, terminal },
    {
      prunes: given.flag("prune"),
      async beforeEnd() {
        const names = changes.map(({ name }) => name).filter((name) => !orphans.includes(name));
        if (hasRoutes && !application.keepsCount && !given.flag("detach"))
          await showRoutes(names, client, forSteps(given, terminal));
      },
    },
  );
  if (code !== 0) explainUnwritablePaths(files, changes, terminal);
  return { code, changes };
}

/** Builds the images, and sends the deploy. `specs` are the selected services. */
async function submit(
  files: ServiceFiles,
  given: Arguments,
  terminal: Terminal,
): Promise<{ client: ApiClient; specs: ServiceFiles["specs"]; accepted: DeployResponse }> {
  const { only, services, inputs } = files.application;
  const unknown = only?.find((name) => !services.includes(name));
  if (unknown !== undefined)
    throw usageError(`the files have no service "${unknown}"; choose among ${services.join(", ")}`);
  const client = await connect(given, terminal);
  if (files.needsEncryption) await assertEncrypted(files.needsEncryption, client);
  const application = {
    ...files.application,
    prune: given.flag("prune"),
    replace: given.flag("replace"),
    startEmpty: given.flag("start-empty"),
    ...(given.flag("share-hosts") && { sharesHosts: true }),
    ...(inputs && given.flag("drop-inputs") && { inputs: { ...inputs, mayDrop: true } }),
    ...lifetimeOf(given),
    ...(files.notes.length > 0 && { noteIds: files.notes.slice(0, noteIdsMax).map(noteId) }),
    ...(files.application.imagesFrom && { builtServices: builtServices(files) }),
    ...(!given.flag("pull") &&
      [...files.sources.values()].some(({ pull }) => pull === "always") && { keepsBuilds: true }),
  };
  const failing =
    (failure: ClientFailure) =>
    async (error: unknown): Promise<never> => {
      const { release = {}, keepsCount } = application;
      // After any other error of the request, the cluster may have accepted the deploy.
      const isFinal =
        failure === "build" ||
        (error instanceof CliError && error.detail.code === "cli.refused" && error.detail.status < 500);
      if (isFinal && !keepsCount && !given.flag("dry-run"))
        await reportFailure({ ...application, failure, release }, () => client);
      throw error;
    };
  await checkInputsEarly({ ...files, application }, client, given).catch(failing("refused"));
  const all = await withProjectImages(files, client, given).catch(failing("build"));
  const specs = only ? withDependencies(only, all) : all;
  const body = {
    ...(await withImages({ ...files, specs }, { client, given, terminal }).catch(failing("build"))),
    services: all,
    application,
    ...(given.flag("force") && { force: true }),
  };
  const send = forOlderServers((request) =>
    client.call("POST /argosy/v1/deploys", { body: request, timeoutMs: deployTimeoutMs }),
  );
  const accepted = await send(body)
    .catch(failing("refused"))
    .catch((error: unknown) => {
      if (!(error instanceof CliError && error.detail.code === "cli.refused" && error.detail.at)) throw error;
      throw new CliError(files.locate(error.message, error.detail.at), error.detail);
    });
  return { client, specs, accepted };
}

/** The note about such a mount may have been printed many deploys ago. */
function explainUnwritablePaths(
  files: ServiceFiles,
  changes: DeployResponse["changes"],
  terminal: Terminal,
): void {
  const started = changes.filter(({ action }) => action === "create" || action === "update");
  const paths = new Set(started.flatMap(({ name }) => files.unwritablePaths.get(localName(name)) ?? []));
  if (paths.size > 0)
    terminal.complain(
      `agent: note: if a replica failed with "Read-only file system", see the mount of ${[...paths].join(", ")}; use a named volume, or put the files in the image`,
    );
}

function lifetimeOf(given: Arguments): Pick<Application, "lifetimeMs" | "confirm"> {
  const [text, confirm] = [given.maybe("lifetime"), given.maybe("confirm")];
  if (text === undefined) return {};
  // A number alone could be meant as seconds, hours or days.
  const lifetimeMs = text === "0" ? 0 : /[a-z]$/.test(text) ? parseFiniteSpan(text) : undefined;
  if (typeof lifetimeMs !== "number" || lifetimeMs > lifetimeMsMax)
    throw usageError(`--lifetime: "${text}" is not a duration of up to 365d, such as 72h or 7d`);
  return { lifetimeMs: Math.round(lifetimeMs), ...(confirm !== undefined && { confirm }) };
}

async function assertEncrypted(origin: Origin, client: ApiClient): Promise<void> {
  const leases = await client.call("GET /argosy/v1/network/leases");
  if (leases.length === 0 || leases.some(({ backend }) => backend !== "wireguard"))
    throw fileError(
      origin,
      `${origin.key}: this cluster's overlay is not encrypted; switch it to the wireguard backend, or remove the option`,
    );
}
