/** `agent service status`, `history` and `explain`. */

import { primaryText } from "../../apps/rollout/controller/core/views/views.ts";
import { serviceDomain } from "../../apps/spec/model/endpoints.ts";
import { shortDigest } from "../../apps/spec/model/image.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { show, timeText } from "../output.ts";
import { columns } from "../table.ts";
import { ofService, serviceOf } from "./names.ts";

type Cell = string | number | null;

function reading<Body extends object>(
  read: (client: ApiClient, given: Arguments) => Promise<Body>,
  textOf: (body: Body) => string,
): Handler {
  return async (given, terminal) => {
    const body = await read(await connect(given, terminal), given);
    return show(given, terminal, body, () => textOf(body));
  };
}

export const handleStatus: Handler = reading(
  (client, given) =>
    client.call("GET /argosy/v1/services/:name", { ...ofService(serviceOf(given)), query: { spares: true } }),
  (service) => {
    const { name, mode, status, version, image, healthy, wanted, rollout, replicas, runs, nextRunAt } =
      service;
    const { address, ports, warnings, replicaSet } = service;
    const setName = replicaSet?.name ?? "guessed from the settings; see ReplicaSet=";
    const facts: (readonly [label: string, value: Cell])[] = [
      [mode === "job" ? "Job" : "Service", name],
      ["Status", mode === "job" ? status : `${status}, ${healthy} of ${wanted} replicas healthy`],
      ["Primary", primaryText(replicas)],
      ["Members", replicaSet ? `${replicaSet.services.join(", ")} (replica set ${setName})` : null],
      ["Version", version ?? "none"],
      ["Image", image],
      ["Digest", service.imageDigest ?? null],
      ["DNS name", address && `${name}.${serviceDomain}`],
      ["Virtual IP", address],
      ["Ports", ports.join(", ") || null],
      ["Rollout", `version ${rollout.version}, ${rollout.phase}, started ${timeText(rollout.startedAt)}`],
      ["Waits for", service.waitingFor.join(", ") || null],
      ["Failure", rollout.failure?.reason ?? null],
      ["Next run", timeText(nextRunAt) || null],
      ...service.pulls.map((pull) => ["Pull", pull] as const),
      ...warnings.map((warning) => ["Warning", warning] as const),
    ];
    const parts = [
      facts
        .map(([label, value]) => (value === null ? "" : escaping`${`${label}:`.padEnd(12)}${value}\n`))
        .join(""),
    ];
    if (replicas.length > 0)
      parts.push(
        columns(replicas, {
          REPLICA: ({ unit }) => unit,
          VERSION: ({ version }) => version,
          HOST: ({ host }) => host,
          ADDRESS: ({ address }) => address,
          HEALTH: ({ health }) => health,
          RESTARTS: ({ restarts }) => restarts,
          EXIT: ({ exitStatus }) => exitStatus,
          PROBLEM: ({ problem }) => problem,
          // Last, because scripts read the other columns by position.
          SLOT: ({ slot }) => slot,
        }),
      );
    if (runs.length > 0)
      parts.push(
        columns(runs, {
          RUN: ({ unit }) => unit,
          VERSION: ({ version }) => version,
          ATTEMPT: ({ attempt }) => attempt,
          HOST: ({ host }) => host,
          STATE: ({ state }) => state,
          EXIT: ({ exitStatus }) => exitStatus,
          STARTED: ({ startedAt }) => timeText(startedAt),
          FINISHED: ({ finishedAt }) => timeText(finishedAt),
          PROBLEM: ({ problem }) => problem,
        }),
      );
    return parts.join("\n");
  },
);

export const handleHistory: Handler = reading(
  (client, given) => client.call("GET /argosy/v1/services/:name/history", ofService(serviceOf(given))),
  ({ versions }) =>
    columns(versions, {
      VERSION: ({ version }) => version,
      CREATED: ({ createdAt }) => timeText(createdAt),
      OUTCOME: ({ outcome }) => outcome,
      CAUSE: ({ cause, deployedBy }) => (deployedBy ? `${cause} by ${deployedBy}` : cause),
      "IMAGE OR COMMAND": ({ spec, imageDigest }) =>
        (imageDigest && `${spec.container?.image} (${shortDigest(imageDigest)})`) ??
        spec.container?.image ??
        spec.unit.findLast(({ name }) => name === "ExecStart")?.value.slice(0, 60) ??
        null,
    }),
);

export const handleExplain: Handler = reading(
  (client, given) => client.call("GET /argosy/v1/services/:name/explain", ofService(serviceOf(given))),
  ({ replicas, hosts }) =>
    [
      columns(replicas, {
        REPLICA: ({ unit }) => unit,
        HOST: ({ host }) => host,
        REASON: ({ reason }) => reason,
      }),
      columns(hosts, {
        MACHINE: ({ id }) => id.slice(0, 8),
        HOST: ({ name }) => name,
        "ANOTHER REPLICA": ({ obstacle }) => obstacle ?? "eligible",
      }),
    ].join("\n"),
);
