/** Asks the hosts what the status of a project depends on. */
import { Instant } from "../../../../base/ids.ts";
import { replicasOf } from "../../../rollout/controller/core/observe.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { isSystemPath, keepsData } from "../../../spec/model/mounts.ts";
import { statesIn } from "../../services/core/project-commands.ts";
import type { OperationPorts } from "../../services/shell/deploys.ts";
import type { Surveyed } from "../core/host-loss.ts";

/** A further host counts as unfit. */
const askedMax = 10;

/** Dashboards poll the list of projects, which must neither keep the hosts busy nor wait for one that is down. */
const listMs = { reuse: 5000, wait: 2000 } as const;

type Responses = Pick<Surveyed, "failoverObstacle" | "unfit">;

export class Surveys {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #recent = new Map<string, { readonly at: number; readonly responses: Promise<Responses> }>();

  constructor(controller: Controller, ports: OperationPorts) {
    this.#controller = controller;
    this.#ports = ports;
  }

  async fresh(project: string): Promise<Surveyed> {
    const responses = await survey(project, this.#controller, this.#ports);
    this.#recent.delete(project);
    return { ...this.#controller.cluster, ...responses };
  }

  /** Null if the hosts take too long. */
  async forList(project: string): Promise<Surveyed | null> {
    const { clock } = this.#ports;
    for (const [name, { at }] of this.#recent) {
      if (clock.now() - at < listMs.reuse) break;
      this.#recent.delete(name);
    }
    const recent = this.#recent.get(project) ?? {
      at: clock.now(),
      responses: survey(project, this.#controller, this.#ports),
    };
    this.#recent.set(project, recent);
    const timeout = Promise.withResolvers<null>();
    const timer = clock.at(Instant(clock.now() + listMs.wait), () => timeout.resolve(null));
    const responses = await Promise.race([recent.responses, timeout.promise]).finally(() => timer.cancel());
    return responses && { ...this.#controller.cluster, ...responses };
  }
}

async function survey(project: string, controller: Controller, ports: OperationPorts): Promise<Responses> {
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
  return { failoverObstacle, unfit: new Map(lists) };
}
