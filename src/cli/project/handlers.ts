/** `agent project list`, `status` and `remove`. A project has no record of its own: it is the services and volumes with its name. */
import type { ServiceSummary } from "../../apps/services/core/views.ts";
import { assertDeletesData } from "../../apps/spec/grant.ts";
import { defaultProject, projectOf } from "../../apps/spec/names.ts";
import type { VolumeView } from "../../apps/volumes/core/views.ts";
import { escaping } from "../../base/printable.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, failure } from "../errors.ts";
import { show } from "../output.ts";
import { removeServices } from "../service/change.ts";
import { columns } from "../table.ts";
import { confirm } from "../volume/confirm.ts";
import { ofVolume } from "../volume/names.ts";
import { awaitTask } from "../volume/task.ts";

interface Project {
  readonly name: string;
  /** `healthy`, `stopped`, `partly stopped`, `no services` if it has only volumes, or the first service that needs attention. */
  readonly status: string;
  readonly services: readonly ServiceSummary[];
  readonly volumes: readonly VolumeView[];
}

const settled = /^(healthy|succeeded|completed|scheduled|running|stopped)$/;

async function readProjects(client: ApiClient): Promise<Project[]> {
  const [all, stored] = await Promise.all([
    client.call("GET /argosy/v1/services"),
    client.call("GET /argosy/v1/volumes"),
  ]);
  const services = Map.groupBy(all.services, ({ name }) => projectOf(name));
  const volumes = Map.groupBy(stored.volumes, ({ id }) => projectOf(id.split(/[/:]/)[0]!));
  return [...new Set([...services.keys(), ...volumes.keys()])].sort().map((name) => {
    const unsettled = services.get(name)?.find(({ status }) => !settled.test(status));
    const status = unsettled
      ? `${unsettled.name}: ${unsettled.status}`
      : services.has(name)
        ? settledStatus(services.get(name)!)
        : "no services";
    return { name, status, services: services.get(name) ?? [], volumes: volumes.get(name) ?? [] };
  });
}

function settledStatus(services: readonly ServiceSummary[]): string {
  const active = services
    .map(({ status }) => status)
    .filter((status) => !/^(succeeded|completed)$/.test(status));
  if (active.length > 0 && active.every((status) => status === "stopped")) return "stopped";
  return services.some(({ stoppedWithProject }) => stoppedWithProject) ? "partly stopped" : "healthy";
}

async function readProject(name: string, client: ApiClient): Promise<Project> {
  const project = (await readProjects(client)).find((each) => each.name === name);
  if (!project) throw failure(`project ${JSON.stringify(name)} not found; run agent project list`);
  return project;
}

export const handleList: Handler = async (given, terminal) => {
  const projects = await readProjects(await connect(given, terminal));
  return show(given, terminal, { projects }, () =>
    columns(projects, {
      PROJECT: ({ name }) => name,
      SERVICES: ({ services }) => services.length,
      VOLUMES: ({ volumes }) => volumes.length,
      STATUS: ({ status }) => status,
    }),
  );
};

export const handleStatus: Handler = async (given, terminal) => {
  const project = await readProject(given.text("project"), await connect(given, terminal));
  const services = columns(project.services, {
    SERVICE: ({ name }) => name,
    VERSION: ({ version }) => version,
    STATUS: ({ status }) => status,
    HEALTHY: ({ mode, healthy, wanted }) => (mode === "job" ? null : `${healthy}/${wanted}`),
    NETWORKS: ({ networks }) => networks?.join(",") ?? "not isolated",
    IMAGE: ({ image }) => image,
  });
  const volumes = columns(project.volumes, { VOLUME: ({ id }) => id, HOST: ({ host }) => host });
  return show(given, terminal, project, () =>
    project.volumes.length > 0 ? `${services}\n${volumes}` : services,
  );
};

export const handleRemove: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { name, services, volumes } = await readProject(given.text("project"), client);
  if (name === defaultProject)
    throw failure("the default project may hold several applications; use agent service remove NAME");
  const [ids, deletes] = [volumes.map(({ id }) => id), given.flag("volumes")];
  const secrets = deletes ? await secretsOf(name, client) : [];
  const command = `agent project remove ${name} --volumes${given.flag("forget") ? " --forget" : ""}`;
  const lost = [
    ...volumes.map(({ id, type }) =>
      type === "named" ? `the volume ${id}` : `the record of ${id} (its files stay)`,
    ),
    ...secrets.map((secret) => `the secret ${secret}`),
  ];
  if (deletes && lost.length > 0) {
    // The server would refuse only after the services are gone.
    assertDeletesData(await ownGrant(client));
    await confirm({ name, effect: `permanently deletes ${lost.join(", ")}`, command }, given, terminal);
  }
  const { code, removed } = await removeServices(
    services.map((service) => service.name),
    client,
    given,
    terminal,
  );
  if (code !== 0) return code;
  for (const id of deletes ? ids : []) {
    const start = await client.call("DELETE /argosy/v1/volumes/:id", {
      ...ofVolume(id),
      query: { confirm: id, ...(given.flag("forget") && { forget: true }) },
    });
    await awaitTask(start, { client, given, terminal }, { isRemoval: true });
  }
  for (const secret of secrets)
    await client.call("DELETE /argosy/v1/secrets/:name", { params: { name: secret } });
  const result = {
    removed,
    keptVolumes: deletes ? [] : ids,
    removedVolumes: deletes ? ids : [],
    removedSecrets: secrets,
  };
  const text = deletes
    ? escaping`Deleted ${lost.join(", ")}.\n`
    : escaping`Kept ${lost.join(", ")}; to delete the data, run ${command}\n`;
  return show(given, terminal, result, () => (lost.length > 0 ? text : ""));
};

/** The confirmation lists them, and the cluster keeps one that another service uses. */
async function secretsOf(project: string, client: ApiClient): Promise<string[]> {
  try {
    const { secrets } = await client.call("GET /argosy/v1/secrets");
    return secrets.flatMap(({ name }) => (name.endsWith(`.${project}`) ? name : []));
  } catch (error) {
    // A cluster that was not created by `agent init` has no secrets.
    if (error instanceof CliError && error.detail.code === "cli.refused" && error.detail.status === 400)
      return [];
    throw error;
  }
}
