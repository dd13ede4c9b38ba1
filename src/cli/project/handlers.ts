/** `agent project list`, `status` and `remove`. */

import type { VolumeView } from "../../apps/data/volumes/core/views.ts";
import {
  type DeployView,
  drillText,
  type HostLoss,
  lossOutcomeText,
  type ProjectStatus,
  type ProjectSummary,
  promiseFacts,
} from "../../apps/deploy/projects/core/status.ts";
import type { RemovalResult } from "../../apps/deploy/services/core/project-operations.ts";
import { assertDeletesData } from "../../apps/spec/model/grant.ts";
import { escaping } from "../../base/printable.ts";
import { defaultProject } from "../../cluster/trust/core/project-patterns.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure } from "../errors.ts";
import { followOperation, resultOf } from "../operation/follow.ts";
import { show, timeText } from "../output.ts";
import { liveText, releasesText } from "../release/list.ts";
import { hasStatus } from "../response-errors.ts";
import { columns } from "../table.ts";
import { confirm } from "../volume/confirm.ts";

const listedReleasesMax = 5;

interface Project extends Omit<ProjectSummary, "volumes"> {
  readonly volumes: readonly VolumeView[];
}

async function readProjects(client: ApiClient): Promise<Project[]> {
  const [{ projects }, { volumes }] = await Promise.all([
    client.call("GET /argosy/v1/projects"),
    client.call("GET /argosy/v1/volumes"),
  ]);
  return projects.map((each) => ({
    ...each,
    volumes: volumes.filter(({ id }) => each.volumes.includes(id)),
  }));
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
      STATUS: ({ status, expiresAt }) =>
        expiresAt ? `${status}; expires at ${timeText(expiresAt)}` : status,
      RELEASE: ({ release }) => release && liveText(release),
    }),
  );
};

export const handleStatus: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const project = await readProject(given.text("project"), client);
  const record = await client.call("GET /argosy/v1/projects/:name", { params: { name: project.name } });
  const services = columns(project.services, {
    SERVICE: ({ name }) => name,
    VERSION: ({ version }) => version,
    STATUS: ({ status }) => status,
    HEALTHY: ({ mode, healthy, wanted }) => (mode === "job" ? null : `${healthy}/${wanted}`),
    NETWORKS: ({ networks }) => networks?.join(",") ?? "not isolated",
    IMAGE: ({ image }) => image,
  });
  const volumes = columns(project.volumes, { VOLUME: ({ id }) => id, HOST: ({ host }) => host });
  const parts = [services, project.volumes.length > 0 && volumes, ...recordTexts(record)];
  const { survival, deploys, hostLoss, standby, releases } = record;
  return show(given, terminal, { ...project, survival, deploys, hostLoss, standby, releases }, () =>
    parts.filter(Boolean).join("\n"),
  );
};

function hostLossText(losses: readonly HostLoss[]): string {
  const table = columns(losses, {
    "IF LOST": ({ host }) => host,
    "THE PROJECT": lossOutcomeText,
    "AND LOSES": ({ loses }) => loses.join("; ") || "nothing",
  });
  const advice = [...new Set(losses.flatMap((each) => each.advice))];
  const hostsOf = (text: string): string =>
    losses.flatMap((each) => (each.advice.includes(text) ? each.host : [])).join(" or ");
  return table + advice.map((text) => escaping`To survive the loss of ${hostsOf(text)}, ${text}\n`).join("");
}

function recordTexts(record: ProjectStatus): string[] {
  const { status, stopped, source, operation, deploys, services, hostLoss, standby, releases } = record;
  const changesOf = ({ added, changed, pruned }: DeployView): string =>
    Object.entries({ added, changed, pruned })
      .flatMap(([verb, names]) => (names.length > 0 ? `${verb} ${names.join(", ")}` : []))
      .join("; ") || "the first recorded deploy";
  const history = columns(deploys, {
    DEPLOYED: ({ time }) => timeText(time),
    BY: ({ user, cause }) => user ?? (cause === "deploy" ? null : cause),
    FROM: ({ path }) => path,
    CHANGES: changesOf,
  });
  const failed = services
    .filter((each) => each.status === "failed")
    .map(({ name }) => name)
    .join(" ");
  const facts = {
    Status: stopped && !status.includes("stop") ? `stopped; ${status}` : status,
    Release: record.release && liveText(record.release),
    "Never deployed": failed && `${failed}; deploy a fix, or run agent service remove ${failed}`,
    Standby:
      standby &&
      `${standby.state}; the volumes are on ${standby.primary}${standby.host ? `, and their copy on ${standby.host}` : ""}`,
    ...(standby && promiseFacts(standby)),
    "Last drill": standby && drillText(standby),
    "Deleted with its data at":
      record.expiresAt && `${timeText(record.expiresAt)}, unless it is deployed again`,
    "Deployed from": source?.path,
    "Input files": source?.inputs?.map(({ name }) => name).join(", "),
    Profiles: source?.profiles.join(", "),
    Operation: operation && `${operation}; follow it with agent operation follow ${operation}`,
  };
  const lines = Object.entries(facts).map(([title, value]) => (value ? escaping`${title}: ${value}\n` : ""));
  const problems = standby?.problems.map((text) => escaping`Problem: ${text}\n`) ?? [];
  return [
    hostLoss.length > 0 ? hostLossText(hostLoss) : "",
    releases.length > 0
      ? releasesText(releases.slice(0, listedReleasesMax))
      : deploys.length > 0
        ? history
        : "",
    [...lines, ...problems].join(""),
  ];
}

export const handleRemove: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const [name, deletes] = [given.text("project"), given.flag("volumes")];
  const { ids, lost } = await contentsOf(name, deletes, client);
  const command = `agent project remove ${name} --volumes${given.flag("forget") ? " --forget" : ""}`;
  if (deletes && lost.length > 0) {
    assertDeletesData(await ownGrant(client));
    await confirm({ name, effect: `permanently deletes ${lost.join(", ")}`, command }, given, terminal);
    // The prompt may have been open for a long time.
    const added = (await contentsOf(name, deletes, client)).lost.filter((each) => !lost.includes(each));
    if (added.length > 0)
      throw failure(
        `${name} now also has ${added.join(", ")}, so nothing was removed; run the command again`,
      );
  }
  const context = { client, given, terminal };
  const query = deletes ? { volumes: true, confirm: name, forget: given.flag("forget") } : {};
  const { operation } = await client.call("DELETE /argosy/v1/projects/:name", { params: { name }, query });
  const { removed, removedVolumes, removedSecrets } = resultOf(
    await followOperation<RemovalResult>(operation!, context),
  );
  const result = {
    removed: removed.toSorted(),
    keptVolumes: deletes ? [] : ids,
    removedVolumes,
    removedSecrets,
  };
  const text = deletes
    ? escaping`Deleted ${lost.join(", ")}.\n`
    : escaping`Kept ${lost.join(", ")}; to delete the data, run ${command}\n`;
  return show(given, terminal, result, () => (lost.length > 0 ? text : ""));
};

interface Contents {
  readonly ids: readonly string[];
  /** Describes all data, for the confirmation. */
  readonly lost: readonly string[];
}

async function contentsOf(name: string, withSecrets: boolean, client: ApiClient): Promise<Contents> {
  const { volumes, imageData } = await readProject(name, client);
  if (name === defaultProject)
    throw failure("the default project may hold several applications; use agent service remove NAME");
  const secrets = withSecrets ? await secretsOf(name, client) : [];
  const lost = [
    ...volumes.map(({ id, type }) =>
      type === "named" ? `the volume ${id}` : `the record of ${id} (its files stay)`,
    ),
    ...secrets.map((secret) => `the secret ${secret}`),
    ...new Set(imageData.map(({ service }) => `the data in the image's VOLUME of ${service}`)),
  ];
  return { ids: volumes.map(({ id }) => id), lost };
}

/** The confirmation lists them, and the cluster keeps one that another service uses. */
async function secretsOf(project: string, client: ApiClient): Promise<string[]> {
  try {
    const { secrets } = await client.call("GET /argosy/v1/secrets");
    return secrets.flatMap(({ name }) => (name.endsWith(`.${project}`) ? name : []));
  } catch (error) {
    // A cluster that was not created by `agent init` has no secrets.
    if (hasStatus(error, 400)) return [];
    throw error;
  }
}
