/** A drain is metadata, which any client may set. The leader starts an operation for each one that has none. */
import { formats } from "../../../../base/format.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { drainOperationOf, isWrittenSinceDrain } from "../../../rollout/controller/core/views/maintenance.ts";
import { type Controller, freesSpace } from "../../../rollout/controller/shell/controller.ts";
import { operationLimits, operationsIn } from "../../../rollout/operations/core/records.ts";
import { type DrainRequest, type DrainResult, noTask } from "../core/views.ts";

/** A machine may be drained before it has reported. */
const recheckMs = 5000;

export function recordDrains(
  controller: Controller,
  modules: { readonly clock: Clock; readonly logger: Logger },
): void {
  const { registry } = controller.cluster.catalog;
  const step = async (): Promise<number> => {
    await controller.ready;
    const machine = unrecordedDrain(controller.cluster);
    if (machine === undefined) return registry.drains.size > 0 ? recheckMs : Number.POSITIVE_INFINITY;
    await controller.change((cluster, write) => {
      if (unrecordedDrain(cluster) !== machine) return;
      controller.operations.begin<DrainRequest, DrainResult>(write, {
        kind: "drain",
        subject: hostName(machine, cluster),
        project: null,
        request: { machine, force: false, keepsVolumes: true },
        result: { ...noTask, volumes: [], isDoneWithVolumes: true },
      });
    }, freesSpace);
    return 0;
  };
  const loop = new TaskLoop({ action: "record a drain", step }, { ...modules, signal: controller.signal });
  // The listener is also called for a change of metadata.
  controller.onRecords(() => registry.drains.size > 0 && loop.wake());
}

/** The previous release would move the volumes in every drain operation. */
function unrecordedDrain({ catalog: { registry }, table }: Cluster): string | undefined {
  if (registry.format < formats.outages) return undefined;
  return [...registry.drains.keys()].find(
    (id) => table.nameOf(id) !== undefined && !drainOperationOf(id, registry) && !hasExpired(id, registry),
  );
}

/** So many operations have followed the drain that its own record may have been deleted. */
function hasExpired(machine: string, registry: Registry): boolean {
  const later = operationsIn(registry.records).filter((each) => isWrittenSinceDrain(each, machine, registry));
  return later.length >= operationLimits.finished - 1;
}
