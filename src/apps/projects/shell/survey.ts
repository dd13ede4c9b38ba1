/** Asks the hosts what the status of a project depends on. */
import { replicasOf } from "../../services/core/observe.ts";
import { statesIn } from "../../services/core/project-commands.ts";
import type { Controller } from "../../services/shell/controller.ts";
import type { OperationPorts } from "../../services/shell/deploys.ts";
import { isSystemPath, keepsData } from "../../spec/mounts.ts";
import type { Surveyed } from "../core/host-loss.ts";

/** A further host counts as unfit. */
const askedMax = 10;

export async function survey(
  project: string,
  controller: Controller,
  ports: OperationPorts,
): Promise<Surveyed> {
  const { cluster } = controller;
  const { catalog, table } = cluster;
  const unfitFor = async (
    name: string,
    paths: readonly string[],
    own: string,
  ): Promise<[string, string[]]> => {
    const others = [...table.machines.keys()].filter((id) => id !== own);
    const [needed, ...found] = await Promise.all(
      [own, ...others.slice(0, askedMax)].map((id) => ports.hasFiles(id, paths)),
    );
    return [name, others.filter((_, index) => needed!.some((has, path) => has && !found[index]?.[path]))];
  };
  const unfit = statesIn(project, catalog).flatMap((state) => {
    const { spec } = catalog.goalVersion(state) ?? {};
    const paths =
      spec && !keepsData(spec)
        ? spec.volumes.map(({ source }) => source).filter((path) => !isSystemPath(path))
        : [];
    const [own, other] = new Set(replicasOf(state.name, cluster).flatMap(({ machine }) => machine ?? []));
    return own && !other && paths.length > 0 ? unfitFor(state.name, paths, own) : [];
  });
  const [failoverObstacle = null, lists] = await Promise.all([
    catalog.standby(project)?.state === "current" ? ports.failoverObstacle?.(project) : null,
    Promise.all(unfit),
  ]);
  return { ...controller.cluster, failoverObstacle, unfit: new Map(lists) };
}
