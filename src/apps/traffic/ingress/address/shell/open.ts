/** Connects the ingress address to the kernel and the store. It is loaded only once the cluster has an address or a command. */
import { utf8 } from "../../../../../base/bytes.ts";
import type { Clock } from "../../../../../base/ports.ts";
import { isWithin } from "../../../../../network/core/address.ts";
import { openProbeCalls } from "../../../../../network/host/probe/calls.ts";
import type { OverlayAttacher } from "../../../../../network/shell/cni/attacher.ts";
import { recordsPrefix } from "../../../../../units/core/registry.ts";
import type { AppsContext } from "../../../../replicas/runtime/open.ts";
import type { Secrets } from "../../../../replicas/secrets/shell/store.ts";
import type { Controller } from "../../../../rollout/controller/shell/controller.ts";
import { virtualRange } from "../../../../spec/model/endpoints.ts";
import { ingressAddressKey, ingressSettingsIn } from "../../../../spec/model/ingress.ts";
import type { BalancerOfAgent } from "../../../balancer/shell/open.ts";
import type { ProxyStatus } from "../../core/state.ts";
import { runsProxy } from "../../core/table.ts";
import type { AddressCheck } from "../../core/views.ts";
import type { IngressUnit } from "../../host/ingress-unit.ts";
import { KernelAddress } from "../host/device.ts";
import { commandRunner, type RunCommand } from "./command.ts";
import { type Health, HostAddress } from "./host-address.ts";
import { AddressLeader } from "./leader.ts";

export interface AddressContext extends AppsContext {
  readonly secrets: Secrets;
  readonly balancer: BalancerOfAgent;
  readonly ingressUnit: IngressUnit;
  /** Undefined until the cluster's first route has been seen. */
  readonly proxyStatus: () => ProxyStatus | undefined;
}

const readTimeoutMs = 2000;

export function leadAddress(controller: Controller, { secrets, guard, clock, logger }: AddressContext): void {
  const run = commandRunner(secrets, logger);
  const runCommand: RunCommand = async (...call) => (await guard?.admit()) ?? run(...call);
  new AddressLeader({ controller, runCommand, clock, logger });
}

/** Rejects with AgentError. */
export async function openHostAddress(context: AddressContext): Promise<void> {
  const { kv, units, server, scope, clock, logger } = context;
  const calls = await openProbeCalls();
  if (scope.signal.aborted) return;
  const device = new KernelAddress(calls);
  const closed = new AbortController();
  scope.defer(() => {
    closed.abort();
    if (context.isRemoved()) device.release();
    device.close();
  });
  const host = new HostAddress(context.machineId, {
    device,
    cached: () => units.view.registry.records.get(ingressAddressKey),
    async read() {
      const key = utf8.encode(recordsPrefix + ingressAddressKey);
      const [pair] = (await kv.range({ key }, { signal: AbortSignal.timeout(readTimeoutMs) })).kvs;
      return pair && { value: utf8.decode(pair.value), revision: pair.mod_revision };
    },
    health: () => healthOf(context),
    reachesLeader: () => units.isConfirmed,
    isIndispensable() {
      const voters = server?.store.members.list().filter(({ isLearner }) => !isLearner) ?? [];
      return voters.length <= 2 && voters.some((voter) => voter.ID === server?.identity.memberId);
    },
    report: (ingressAddress) => units.describe({ ingressAddress }),
    signal: closed.signal,
    clock,
    logger,
  });
  units.view.onChange(({ records }) => records.has(ingressAddressKey) && host.refresh());
  context.ingressUnit.beforeLeave = () => host.leave();
}

/** Rejects with AgentError. */
export async function checkAddress(
  address: string,
  overlay: OverlayAttacher | null,
  clock: Clock,
): Promise<AddressCheck> {
  const range = [virtualRange, ...(overlay?.addresses()?.networks ?? [])].find((each) =>
    isWithin(address, each),
  );
  if (range) return { isInSubnet: false, problem: `is in the cluster's internal network ${range}` };
  return KernelAddress.use((device) => device.check(address, clock));
}

/** Routes need the proxy, and published ports the balancer. */
function healthOf({ machineId: id, units, directory, balancer, proxyStatus }: AddressContext): Health {
  const { registry } = units.view;
  if (
    !runsProxy(
      ingressSettingsIn(registry.records) ?? {},
      registry.metadataOf({ id, metadata: units.metadata }),
    )
  )
    return { state: "unfit", problem: "--hosts does not select it" };
  const hasRoutes = [...directory.services.values()].some(({ routes }) => routes?.length);
  const problem = (hasRoutes && proxyStatus()?.problem) || balancer.report?.problem;
  if (problem) return { state: "failed", problem };
  const isStarting =
    directory.revision === 0 || balancer.report?.revision === 0 || (hasRoutes && !proxyStatus()?.program);
  return { state: isStarting ? "starting" : "ready" };
}
