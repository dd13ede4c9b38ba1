/** Rejects the requests that cannot succeed with `--etcd-endpoints`. */
import type { FastifyReply, FastifyRequest } from "fastify";
import { externalEtcdProblem, type Feature } from "../apps/spec/model/external-etcd.ts";
import { AgentApiError, replyWithError } from "../host/routes/argosy-errors.ts";

/**
 * By method and path, because such an agent does not register some of these routes, and relays all of /v2 to etcd. The lists of routes,
 * certificates and alerts are served, and are empty.
 */
const rejected: readonly (readonly [request: RegExp, feature: Feature])[] = [
  [/^\w+ \/argosy\/v1\/secrets\b/, "secrets"],
  [/^\w+ \/argosy\/v1\/certificates\/|^POST \/argosy\/v1\/certificates$/, "routes and their certificates"],
  [/^\w+ \/argosy\/v1\/(tool-)?images\b|^\w+ \/v2\/($|argosy\/)/, "cluster images"],
  [/^\w+ \/argosy\/v1\/registries\b/, "registry logins"],
  [
    /^\w+ \/argosy\/v1\/(backup\b|(projects|volumes)\/[^/]+\/(backup|restore)$)/,
    "backups and snapshot restores",
  ],
  [/^(POST|DELETE) \/argosy\/v1\/alerts\b/, "alerts"],
  [/^\w+ \/argosy\/v1\/(tokens|hosts|join)\b/, "join tokens and host records"],
  [/^\w+ \/argosy\/v1\/(credentials|ca)\b/, "credentials and the cluster CA"],
  [/^\w+ \/argosy\/v1\/recovery-key\b/, "recovery keys"],
  [/^\w+ \/argosy\/v1\/upgrade\b/, "cluster upgrades"],
];

/** An onRequest hook for the root instance. Add it after authorization. */
export async function rejectUnavailable({ method, url }: FastifyRequest, reply: FastifyReply): Promise<void> {
  const request = `${method} ${url.split("?")[0]}`;
  const feature = rejected.find(([pattern]) => pattern.test(request))?.[1];
  if (!feature) return;
  const error = new AgentApiError(externalEtcdProblem(feature), { code: "agent-api.external-etcd" });
  await replyWithError(reply, error);
}
