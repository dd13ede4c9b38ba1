/** Lets a deploy pass while the leader still runs the previous release, which rejects the fields that it does not know. */
import type { DeployRequest, DeployResponse } from "../../apps/services/core/views.ts";
import { withoutFileKinds } from "../../apps/spec/stored-files.ts";
import { CliError } from "../errors.ts";

type Send = (request: DeployRequest) => Promise<DeployResponse>;

const newField = /^(files\.\d+\.kind|application\.(inputs|noteIds|unsetValues))$/;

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
  const services = request.services.map(withoutFileKinds);
  if (!request.application) return { ...request, services };
  const {
    inputs: _inputs,
    noteIds: _noteIds,
    unsetValues: _unsetValues,
    ...application
  } = request.application;
  return { ...request, services, application };
}
