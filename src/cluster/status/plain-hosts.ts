/** The hosts of a cluster started with `agent run`. It keeps no host records, so they are derived from members and machine reports. */
import { errnoOf } from "../../base/errors.ts";
import { startRequest } from "../../host/http-request.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { MachineView } from "../../units/core/service.ts";
import type { HostView } from "../trust/core/messages.ts";
import type { AgentStatus, MemberStatus } from "./document.ts";

const machineStates = { live: "up", suspect: "unknown", gone: "down" } as const;

/** Servers, then workers, each by name. `machines` includes those that are gone. */
export function plainHosts(
  self: AgentStatus["self"],
  members: readonly MemberStatus[],
  machines: readonly MachineView[],
): HostView[] {
  const present = machines.filter(({ condition }) => condition !== "gone");
  // A reinstalled host has a new machine ID.
  const isReplaced = (old: MachineView): boolean =>
    present.some(({ name, primaryIp }) => name === old.name && primaryIp === old.primaryIp);
  const gone = machines.filter((machine) => machine.condition === "gone" && !isReplaced(machine));
  const remaining = new Set([...present, ...gone]);
  const servers = members.map((member): HostView => {
    // A machine that has not reported to this leader may have no member ID.
    const machine = [...remaining].find(({ memberId, name }) =>
      memberId === undefined ? name === member.name : memberId === member.id,
    );
    if (machine) remaining.delete(machine);
    return {
      name: member.name || member.id,
      role: "server",
      address: machine?.primaryIp ?? URL.parse(member.peerURLs[0] ?? "")?.hostname ?? "",
      machineId: machine?.id ?? "",
      version: member.id === self.memberId ? self.version : (machine?.version ?? ""),
      state: stateOf(member),
      lastContactMs: machine?.lastReportMs ?? null,
    };
  });
  // A machine that still has a member ID here belongs to a server that was removed.
  const workers = [...remaining]
    .filter(({ memberId }) => !memberId)
    .map(
      (machine): HostView => ({
        name: machine.name,
        role: "worker",
        address: machine.primaryIp,
        machineId: machine.id,
        version: machine.version ?? "",
        state: machineStates[machine.condition],
        lastContactMs: machine.lastReportMs,
      }),
    );
  const byName = (a: HostView, b: HostView): number => (a.name < b.name ? -1 : 1);
  return [...servers.sort(byName), ...workers.sort(byName)];
}

function stateOf({ name, reachable }: MemberStatus): HostView["state"] {
  if (name === "") return "joining";
  if (reachable === null) return "unknown";
  return reachable ? "up" : "down";
}

const probeMs = 2000;
const noServer = /^(ABORT_ERR|ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT)$/;

/** For a worker, which has no peer connections. Null if the failure, such as a TLS error, does not show that the server is down. */
export async function probeServer(clientUrls: readonly string[], tls: Dialing): Promise<boolean | null> {
  const probe = (url: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const options = { path: "/version", tls, agent: false, signal: AbortSignal.timeout(probeMs) };
      const request = startRequest(url, options, (response) => {
        response.destroy();
        resolve();
      });
      request.on("error", reject).end();
    });
  if (clientUrls.length === 0) return null;
  return Promise.any(clientUrls.map(probe)).then(
    () => true,
    ({ errors }: AggregateError) =>
      errors.every((error) => noServer.test(errnoOf(error) ?? "")) ? false : null,
  );
}
