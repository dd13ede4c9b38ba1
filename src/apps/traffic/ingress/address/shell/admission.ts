/** The leader's checks of new address settings. */

import { AgentError } from "../../../../../base/errors.ts";
import { printable } from "../../../../../base/printable.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { isReporting } from "../../../../../units/core/host-state.ts";
import type { MachineDescription } from "../../../../../units/core/report.ts";
import type { Cluster } from "../../../../rollout/controller/core/observe.ts";
import { addressRecordIn, type IngressSettings } from "../../../../spec/model/ingress.ts";
import { runsProxy } from "../../core/table.ts";
import type { AddressCheck, HostStatus } from "../../core/views.ts";

export interface AdmissionModules {
  /** With `address`, the host also checks that. Rejects with AgentError. */
  readonly statusOf: (machine: string, address?: string) => Promise<unknown>;
  /** Includes the hosts that are down. */
  readonly hostAddresses: () => Promise<
    readonly { readonly name: string; readonly url: string | undefined }[]
  >;
}

/** Rejects with ServiceError. */
export async function admitAddress(
  settings: IngressSettings,
  { catalog, table, now }: Cluster,
  modules: AdmissionModules,
): Promise<void> {
  const { address, addressCommand } = settings;
  const before = addressRecordIn(catalog.registry.records)?.settings;
  const machines = Array.from(table.machines.values(), ({ report }) => report.machine);
  const isNew = address !== before?.address;
  if (!address || !(isNew || (before?.addressCommand && !addressCommand))) return;

  const owner =
    machines.find(({ primaryIp }) => primaryIp === address) ??
    (await modules.hostAddresses()).find(({ url }) => URL.parse(url ?? "")?.hostname === address);
  if (owner) throw conflict(`${address} is in use by the host ${owner.name}; choose an unused address`);
  const checks = await Promise.all(
    machines
      .filter(
        (each) =>
          isReporting(each.id, { table, now }) && runsProxy(settings, catalog.registry.metadataOf(each)),
      )
      .map((each) => checkOn(each, address, modules)),
  );
  const responses = checks.filter((check) => typeof check !== "string");
  const problem = responses.find((check) => check.problem)?.problem;
  if (problem && isNew) throw conflict(`${address} ${problem}; choose an unused address`);
  if (responses.length === 0)
    throw conflict(
      `no host could check ${address} (${checks[0] ?? "none runs the ingress"}); see agent status`,
    );
  if (!addressCommand && !responses.some(({ isInSubnet }) => isInSubnet))
    throw conflict(
      `${address} is not in the subnet of any host that runs the ingress; choose an address there, or let --address-command route it`,
    );
}

/** A string says why there is no result. */
async function checkOn(
  { id, name }: MachineDescription,
  address: string,
  { statusOf }: AdmissionModules,
): Promise<AddressCheck | string> {
  try {
    const check = ((await statusOf(id, address)) as HostStatus | null)?.addressCheck;
    if (!check) return `${name} sent no result`;
    return {
      isInSubnet: check.isInSubnet === true,
      problem: typeof check.problem === "string" ? printable(check.problem.slice(0, 200)) : null,
    };
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return `${name}: ${error.message}`;
  }
}
