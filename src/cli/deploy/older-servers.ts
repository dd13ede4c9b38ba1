/** Lets a deploy pass while the leader still runs the previous release, which rejects the fields that it does not know. */
import type { DeployRequest, DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import type { StandbySetting } from "../../apps/spec/model/standby.ts";
import { withoutFileKinds } from "../../apps/spec/model/stored-files.ts";
import { CliError } from "../errors.ts";

type Send = (request: DeployRequest) => Promise<DeployResponse>;

const newField =
  /^(files\.\d+\.kind|(application\.)?standby\.replication|application\.(inputs|noteIds|unsetValues))$/;

export function forOlderServers(send: Send): Send {
  return (request) =>
    send(request).catch((error: unknown) => {
      const field =
        error instanceof CliError && error.detail.code === "cli.refused" && error.detail.at?.field;
      if (!field || !newField.test(field)) throw error;
      return send(withoutNewFields(request));
    });
}

function withoutNewFields(request: DeployRequest): DeployRequest {
  const services = request.services.map(withoutFileKinds).map(withoutAsync);
  if (!request.application) return { ...request, services };
  const {
    inputs: _inputs,
    noteIds: _noteIds,
    unsetValues: _unsetValues,
    ...application
  } = request.application;
  return { ...request, services, application: withoutAsync(application) };
}

/** Such a leader replicates asynchronously. `sync` stays in the request, so that the leader rejects it. */
function withoutAsync<Holder extends { readonly standby?: StandbySetting | undefined }>(
  holder: Holder,
): Holder {
  if (holder.standby?.replication !== "async") return holder;
  const { replication: _replication, ...standby } = holder.standby;
  return { ...holder, standby };
}
