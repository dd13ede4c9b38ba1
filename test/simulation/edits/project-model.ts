/** What the commands on a whole project should do to its services, by docs/reference/projects.md. Names are full names. */
import { projectOf, type Service } from "./steps.ts";

/** A deploy's change to one service. */
interface Change {
  readonly name: string;
  /** Undefined if the deploy added it. */
  readonly before: Service | undefined;
  readonly isUpdated: boolean;
  readonly isScaled: boolean;
  readonly isPruned: boolean;
}

export class ProjectModel {
  /** The numbers of replicas that a start restores. */
  readonly stoppedFrom = new Map<string, number>();
  /** The projects that were neither started nor deployed after their last stop. */
  readonly stopped = new Set<string>();
  /** The services that a command other than a deploy has removed, together with their versions. */
  readonly removed = new Set<string>();
  /** By project, the deploys that a rollback can undo, oldest first. */
  readonly #deploys = new Map<string, Change[][]>();
  readonly #services: ReadonlyMap<string, Service>;

  /** `services` always has what should run. */
  constructor(services: ReadonlyMap<string, Service>) {
    this.#services = services;
  }

  namesIn(project: string): string[] {
    return [...this.#services.keys()].filter((name) => projectOf(name) === project);
  }

  /** Call it before the services change. */
  recordDeploy(
    project: string,
    goals: ReadonlyMap<string, Service>,
    updated: readonly string[],
    pruned: readonly string[],
  ): void {
    const changes = [...goals.keys(), ...pruned].flatMap((name): Change | [] => {
      const before = this.#started(name);
      const [isUpdated, isPruned] = [updated.includes(name), pruned.includes(name)];
      const isScaled = goals.get(name)?.replicas !== before?.replicas;
      return isUpdated || isScaled ? { name, before, isUpdated, isScaled, isPruned } : [];
    });
    const earlier = this.#deploys.get(project);
    if (!earlier) this.#deploys.set(project, []);
    else if (changes.length > 0) earlier.push(changes);
    this.stopped.delete(project);
  }

  recordRollback(project: string): void {
    for (const [name, { replicas }] of this.#earlier(project))
      if (this.#isStopped(name) && replicas > 0) this.stoppedFrom.set(name, replicas);
      else this.stoppedFrom.delete(name);
    this.#deploys.get(project)?.pop();
  }

  /** Call it after the service has gone. */
  recordRemoval(name: string, isPruned: boolean): void {
    if (!isPruned) this.removed.add(name);
    this.stoppedFrom.delete(name);
    if (this.namesIn(projectOf(name)).length === 0) this.#deploys.delete(projectOf(name));
  }

  lastDeploy(project: string): readonly Change[] {
    return this.#deploys.get(project)?.at(-1) ?? [];
  }

  /** The services that the command changes, as it wants them. */
  goalsOf(type: string, project: string): Map<string, Service> {
    const goals = new Map<string, Service>();
    for (const [name, service] of type === "project rollback" ? this.#earlier(project) : [])
      goals.set(name, this.#isStopped(name) ? { ...service, replicas: 0 } : service);
    for (const name of this.namesIn(project)) {
      const service = this.#services.get(name)!;
      if (type === "project stop" && !service.isJob && service.replicas > 0)
        goals.set(name, { ...service, replicas: 0 });
      if (type === "project start" && this.stoppedFrom.has(name)) goals.set(name, this.#started(name)!);
    }
    return goals;
  }

  #started(name: string): Service | undefined {
    const service = this.#services.get(name);
    return service && { ...service, replicas: this.stoppedFrom.get(name) ?? service.replicas };
  }

  /** A pruned service returns stopped to a stopped project. */
  #isStopped(name: string): boolean {
    if (this.#services.has(name)) return this.stoppedFrom.has(name);
    const project = projectOf(name);
    const hasStopped = this.namesIn(project).some((each) => this.stoppedFrom.has(each));
    return hasStopped && (this.stopped.has(project) || this.goalsOf("project stop", project).size === 0);
  }

  /** A job does not run again, and a service that the user has removed does not return. */
  #earlier(project: string): [string, Service][] {
    return this.lastDeploy(project).flatMap(({ name, before, isUpdated, isScaled, isPruned }) => {
      const present = this.#started(name);
      if (!before || before.isJob || !(present || isPruned)) return [];
      return [
        [
          name,
          {
            ...(isUpdated || isPruned ? before : present!),
            replicas: (isScaled ? before : present!).replicas,
          },
        ],
      ];
    });
  }
}
