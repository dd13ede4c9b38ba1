/** Finds out how a host stands with its cluster, for `agent reset`. Changes nothing. */

import { existsSync } from "node:fs";
import { AgentError } from "../../../base/errors.ts";
import { silent } from "../../../base/ports.ts";
import { problemOfText } from "../../../base/problem.ts";
import type { AgentStatus } from "../../../cluster/status/document.ts";
import { clientUrlOf } from "../../../cluster/trust/core/records.ts";
import { callHost } from "../../../cluster/trust/host/call.ts";
import type { HostFiles, HostSettings } from "../../../cluster/trust/host/host-files.ts";
import { systemClock as clock } from "../../../host/clock.ts";
import { removalObstacle } from "../../../store/server/core/quorum.ts";
import { isRevokedBy } from "./join-client.ts";

export type Membership =
  /** The host never received a certificate. */
  | { readonly type: "none" }
  | { readonly type: "removed" }
  /** `server` is the URL of another server, which can remove this host. */
  | { readonly type: "member"; readonly name: string; readonly server: string }
  /** `problem` says why only --force may go on; `consequence` is the warning to print then. */
  | { readonly type: "blocked"; readonly problem: string; readonly consequence: string };

/** `local` is the status of this host's agent, if it runs. */
export async function membershipOf(files: HostFiles, local: AgentStatus | null): Promise<Membership> {
  if (!existsSync(files.settingsPath)) {
    const hasLostSettings = existsSync(files.identityPath) && !existsSync(files.attemptPath);
    return hasLostSettings ? stillListed(`${files.settingsPath} is missing`, "NAME") : { type: "none" };
  }
  try {
    return await askServers(files, files.settings()!, local);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return stillListed(error.message, "NAME");
  }
}

async function askServers(
  files: HostFiles,
  { name, role, address, servers }: HostSettings,
  local: AgentStatus | null,
): Promise<Membership> {
  // The settings learn of a new server only at the next check-in.
  const known = new Set([...servers, ...(local?.members.flatMap(({ clientURLs }) => clientURLs) ?? [])]);
  known.delete(clientUrlOf(address));
  for (const host of local?.hosts ?? []) if (host.isWitness) known.delete(clientUrlOf(host.address));
  if (known.size === 0)
    return {
      type: "blocked",
      problem: `${name} is the last server, so resetting it destroys the cluster's data; save that with agent snapshot save FILE, then pass --force`,
      consequence: `${name} was the last server; the cluster's data is deleted`,
    };
  // Servers reject an expired certificate just as they reject a revoked one.
  if (Date.parse(files.certificate().validTo) < clock.wallMs())
    return stillListed("this host's certificate has expired", name);

  const call = { method: "GET", tls: files.dialing(silent), timeoutMs: 10_000 } as const;
  const found = await Promise.any(
    [...known].map((url) => callHost(url, { ...call, path: "/self" }).then(() => url)),
  ).catch(({ errors }: AggregateError) => errors as Error[]);
  if (typeof found !== "string") {
    const verdicts = await Promise.all([...known].map((url) => isRevokedBy(url, files)));
    if (verdicts.includes(true)) return { type: "removed" };
    const mayNeedVote = role === "server" && local === null;
    const advice = mayNeedVote
      ? "if the cluster needs this server's vote, start its agent and repeat"
      : undefined;
    return stillListed(found[0]!.message, name, advice);
  }
  if (role === "server") {
    // A server of the previous release lists none. It still checks the removal itself.
    const { quorum } = await callHost<AgentStatus>(found, { ...call, path: "/status" });
    const own = quorum?.servers.find((each) => each.name === name);
    const obstacle = quorum && own && removalObstacle(quorum.servers, own.id);
    if (obstacle)
      return stillListed(
        `the remaining servers would have no quorum, because ${obstacle.reason}`,
        name,
        `first ${obstacle.advice}`,
      );
  }
  return { type: "member", name, server: found };
}

function stillListed(message: string, name: string, advice?: string): Membership {
  // The error's own advice is meant for other commands.
  const reason = problemOfText(message).problem;
  const remove = `run agent machine remove ${name} on a server`;
  const force = `pass --force to clean this host anyway, then ${remove}`;
  return {
    type: "blocked",
    problem: `cannot remove this host from the cluster: ${reason}; ${advice ? `${advice}, or ` : ""}${force}`,
    consequence: `the cluster may still list this host (${reason}); ${remove}`,
  };
}
