/** Sends a deploy, and sends it again without what the server's release does not know. */
import type { DeployRequest, DeployResponse } from "../../apps/services/core/views.ts";
import { type Application, needsProjects } from "../../apps/spec/application.ts";
import {
  fallbackNotes,
  latestOptionNotes,
  withoutLatestOptions,
  withoutNewerOptions,
} from "../../apps/spec/proxy-labels.ts";
import { withoutStartPeriodFlag } from "../../apps/spec/settings.ts";
import type { ServiceSpec } from "../../apps/spec/spec.ts";
import type { ApiClient } from "../client.ts";
import { CliError, failure } from "../errors.ts";
import type { Terminal } from "../terminal.ts";

/** The leader looks up the images before it responds. */
const timeoutMs = 45_000;

/** For the routes from labels, newest release first. */
const routeFallbacks = [
  { notesOf: latestOptionNotes, simplified: withoutLatestOptions },
  { notesOf: fallbackNotes, simplified: withoutNewerOptions },
] as const;

/** An earlier release rejects `application` and the fields that are only hints, so it gets the request without them. */
export async function submit(
  body: DeployRequest,
  client: ApiClient,
  terminal: Pick<Terminal, "complain">,
  simplify?: (spec: ServiceSpec) => ServiceSpec,
): Promise<DeployResponse> {
  try {
    return await client.call("POST /argosy/v1/deploys", { body, timeoutMs });
  } catch (error) {
    if (!(error instanceof CliError && error.detail.code === "cli.refused")) throw error;
    const { digests, ...unchecked } = body;
    // Releases up to 0.4.0 have no error code for this.
    if (digests && error.message.includes('unknown field "digests"'))
      return submit(unchecked, client, terminal, simplify);
    const { application, ...plain } = body;
    if (application && /^application\.(release|keepsBuilds)$/.test(error.detail.at?.field ?? "")) {
      const { release: _release, keepsBuilds: _keepsBuilds, ...known } = application;
      return submit({ ...body, application: known }, client, terminal, simplify);
    }
    if (error.detail.at?.field === "application.imagesFrom" && error.message.includes("is not a known field"))
      throw failure("the server runs a release without --images-from; upgrade all servers");
    if (
      application?.path !== undefined &&
      /^application\.(path|profiles|readsStandby)$/.test(error.detail.at?.field ?? "")
    ) {
      const { path: _path, profiles: _profiles, readsStandby: _readsStandby, ...known } = application;
      return submit({ ...body, application: known }, client, terminal, simplify);
    }
    if (error.detail.at?.field === "standby" && error.message.includes("is not a known field"))
      throw failure("the server runs a release without Standby; upgrade all servers");
    if (
      /^application\.(lifetimeMs|confirm|sharesHosts)$/.test(error.detail.at?.field ?? "") &&
      error.message.includes("is not a known field")
    )
      throw failure("the server runs a release without --lifetime and --share-hosts; upgrade all servers");
    if (error.detail.at?.field === "application.only")
      throw failure("the server runs a release that can only deploy whole files; upgrade all servers");
    // Those releases have no error code for this.
    const lacksProjects = error.message.includes('unknown field "application"');
    if (application?.labelRoutes && (lacksProjects || error.detail.at?.field === "application.labelRoutes")) {
      terminal.complain(
        "agent: note: Traefik and Caddy labels make no routes until all servers are upgraded",
      );
      return submit({ ...body, application: withoutLabelRoutes(application) }, client, terminal, simplify);
    }
    for (const { notesOf, simplified } of routeFallbacks) {
      const notes = notesOf(application?.labelRoutes?.flatMap(({ routes }) => routes) ?? []);
      if (notes.length === 0 || !error.detail.at?.field.startsWith("application.labelRoutes.")) continue;
      terminal.complain(...notes.map((note) => `agent: note: ${note}`));
      const labelRoutes = application!.labelRoutes!.map(({ service, routes }) => ({
        service,
        routes: routes.map(simplified),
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
export function withOwnVolumes(spec: ServiceSpec, all: readonly ServiceSpec[]): ServiceSpec {
  const volumes = spec.volumes.map((mount) => {
    const { owner, ...own } = mount;
    return all.some(({ name, volumes }) => name === owner && volumes.some((each) => each.owner === name))
      ? own
      : mount;
  });
  return { ...spec, volumes };
}
