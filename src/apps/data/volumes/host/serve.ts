/** Handles the route of api/host-routes.ts. */
import type { FastifyReply } from "fastify";
import { jsonOrNull } from "../../../../base/json.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { HostRequest } from "../api/host-routes.ts";
import type { RemoteVolumeHosts } from "../shell/remote-hosts.ts";
import { defaultTiming, type Timing } from "./frames.ts";
import { isOperation } from "./requests.ts";
import { type Call, respond } from "./respond.ts";

const requestBytesMax = 2 ** 20;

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
  const serve = async (call: Call): Promise<unknown> => {
    const json = query.request === undefined ? await readRequest(call) : String(query.request);
    return hosts.serve(operation, jsonOrNull(json), call);
  };
  return respond(reply, serve, { body, timing });
}

/** A request that is too long for the URL is the call's input. */
async function readRequest({ input }: Call): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of input ?? []) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > requestBytesMax) throw new ServiceError("services.invalid", "the request is too long");
  }
  return bytes.toString();
}
