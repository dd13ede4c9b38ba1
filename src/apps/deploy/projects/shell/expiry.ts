/**
 * On the leader: removes the projects whose lifetime has ended, and deletes the records that have expired
 * (apps/rollout/controller/core/projects/remains.ts).
 */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import {
  type Lifetime,
  projectKey,
  putProject,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import { tagKey } from "../../../rollout/controller/core/projects/pushed-tags.ts";
import { expiriesIn, projectsIn } from "../../../rollout/controller/core/projects/remains.ts";
import { recordKeys } from "../../../rollout/controller/core/records.ts";
import { type Controller, freesSpace } from "../../../rollout/controller/shell/controller.ts";
import { isReliable } from "../../services/core/lifetime.ts";
import type { OperationPorts } from "../../services/shell/deploys.ts";
import { Projects } from "./projects.ts";

/** The wall clock may be set meanwhile, and a removal that was refused is tried again. */
const waitMs = { min: 1000, max: 60_000 } as const;
const recordsPerWrite = 50;
const watchedPrefixes = [projectKey(""), recordKeys.removed(""), recordKeys.volumes(""), tagKey("")];

export class Expiry {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  /** By project, why its removal was last refused. */
  readonly #problems = new Map<string, string>();

  constructor(controller: Controller, ports: OperationPorts) {
    this.#controller = controller;
    this.#ports = ports;
  }

  /** Runs until this agent stops leading. */
  start(): void {
    const step = async (): Promise<number> => {
      await this.#controller.ready;
      const next = Math.min(await this.#endLifetimes(), await this.#deleteExpired());
      const left = next - this.#ports.clock.wallMs();
      return left > 0 && left < waitMs.max ? left : Number.isFinite(next) ? waitMs.max : next;
    };
    this.#controller.runTask(
      { action: "remove expired projects and records", gapMs: waitMs.min, step },
      (key) => watchedPrefixes.some((prefix) => key.startsWith(prefix)),
    );
  }

  /** Returns the time at which the next one ends. */
  async #endLifetimes(): Promise<number> {
    const { catalog } = this.#controller.cluster;
    const lifetimeOf = (project: string): Lifetime | undefined => storedProject(project, catalog).lifetime;
    const projects = catalog.namesUnder(projectKey("")).filter(lifetimeOf);
    for (const project of this.#problems.keys())
      if (!projects.includes(project)) this.#problems.delete(project);
    for (const project of projects) {
      const lifetime = lifetimeOf(project);
      if (!lifetime) continue;
      if (!isReliable(lifetime, this.#ports.storeId ?? "", this.#ports.clock.wallMs()))
        await this.#restart(project);
      else if (lifetime.endsAt <= this.#ports.clock.wallMs()) await this.#remove(project, lifetime);
    }
    const ends = projects.flatMap((project) => lifetimeOf(project)?.endsAt ?? []);
    return Math.min(...ends.map((end) => (end > this.#ports.clock.wallMs() ? end : Number.MAX_VALUE)));
  }

  #restart(project: string): Promise<void> {
    return this.#controller.change(({ catalog, wallMs }, write) => {
      const record = storedProject(project, catalog);
      const storeId = this.#ports.storeId ?? "";
      const lifetime = record.lifetime && {
        ...record.lifetime,
        storeId,
        endsAt: wallMs + record.lifetime.ms,
      };
      putProject(write, project, { ...record, lifetime }, catalog);
      for (const name of catalog.inProject(project).slice(0, 1))
        write.event(
          name,
          `the lifetime of ${project} starts again, after a restore, a change of the clock or a long delay`,
        );
    });
  }

  async #remove(project: string, lifetime: Lifetime): Promise<void> {
    try {
      await new Projects(this.#controller, this.#ports, lifetime.grant).expire(project, lifetime);
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
      if (error.code === "services.not-found")
        return this.#controller.change(({ catalog }, write) => {
          if (!projectsIn(catalog).has(project)) putProject(write, project, null, catalog);
        });
      const [service] = this.#controller.cluster.catalog.inProject(project);
      if (!service || this.#problems.get(project) === error.message) return;
      const event = `the lifetime of ${project} has ended, but it is not removed: ${error.message}`;
      await this.#controller.change((_cluster, write) => write.event(service, event));
      this.#problems.set(project, error.message);
    }
  }

  /** Returns the time at which the next one expires. */
  #deleteExpired(): Promise<number> {
    return this.#controller.change(({ catalog, wallMs }, write) => {
      const expiries = expiriesIn(catalog, this.#ports.toolImages?.() ?? []);
      const due = expiries.filter(({ at }) => at <= wallMs).slice(0, recordsPerWrite);
      for (const { key, rest } of due) write.record(key, rest ?? null);
      // Old records have no time.
      const undated = catalog.removedNames().filter((name) => {
        const remains = catalog.remains(name);
        return remains && remains.removedAt === undefined && remains.deletedAt === undefined;
      });
      for (const name of undated.slice(0, recordsPerWrite))
        write.record(recordKeys.removed(name), { ...catalog.remains(name)!, removedAt: wallMs });
      return Math.min(...expiries.map(({ at }) => at));
    }, freesSpace);
  }
}
