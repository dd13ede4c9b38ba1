/** Handles the route of api/host-routes.ts. */
import type { FastifyReply } from "fastify";
import { jsonOrNull } from "../../../base/json.ts";
import { conflict, ServiceError } from "../../spec/errors.ts";
import type { HostRequest } from "../api/host-routes.ts";
import type { RemoteVolumeHosts } from "../shell/remote-hosts.ts";
import { defaultTiming, type Timing } from "./frames.ts";
import { isOperation } from "./requests.ts";
import { respond } from "./respond.ts";

export function serveOperation(
  { operation, query, body }: HostRequest,
  reply: FastifyReply,
  {
    machineId,
    hosts,
    timing = defaultTiming,
  }: { machineId: string; hosts: RemoteVolumeHosts; timing?: Timing },
): FastifyReply {
  // A host that advertises a loopback address would otherwise have the caller work on its own volumes.
  if (query.machine !== machineId)
    throw conflict("its client URL leads to another host; set --advertise-client-urls on it");
  if (!isOperation(operation))
    throw new ServiceError("services.not-found", "unknown operation; upgrade this host");
  const request: unknown = jsonOrNull(String(query.request));
  return respond(reply, (call) => hosts.serve(operation, request, call), { body, timing });
}
