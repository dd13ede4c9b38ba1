/** Lets a deploy pass while the leader still runs the previous release, which rejects the `kind` of a stored file. */
import type { DeployRequest, DeployResponse } from "../../apps/services/core/views.ts";
import { withoutFileKinds } from "../../apps/spec/stored-files.ts";
import { CliError } from "../errors.ts";

type Send = (request: DeployRequest) => Promise<DeployResponse>;

export function forOlderServers(send: Send): Send {
  return (request) =>
    send(request).catch((error: unknown) => {
      const field =
        error instanceof CliError && error.detail.code === "cli.refused" && error.detail.at?.field;
      if (!field || !/^files\.\d+\.kind$/.test(field)) throw error;
      return send({ ...request, services: request.services.map(withoutFileKinds) });
    });
}
