/** Lists, follows and cancels operations on the leader. */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { forbidden, hasProject } from "../../../spec/model/grant.ts";
import {
  type Operation,
  type OperationSummary,
  type OperationView,
  operationLimits,
} from "../core/records.ts";
import type { Wait } from "./changes.ts";
import type { OperationRunner } from "./runner.ts";

export class OperationCommands {
  readonly #runner: OperationRunner;

  constructor(runner: OperationRunner) {
    this.#runner = runner;
  }

  async list(grant?: Grant): Promise<{ operations: OperationSummary[] }> {
    const visible = this.#runner.all().filter((each) => isVisible(each, grant));
    return { operations: visible.reverse().map((each) => this.#summaryOf(each, grant)) };
  }

  watch(id: number, wait: Wait, grant?: Grant): Promise<OperationView> {
    return this.#runner.changes.next(() => {
      const operation = this.#find(id, grant);
      const isHidden = hidesDetails(operation, grant);
      return {
        ...this.#summaryOf(operation, grant),
        log: isHidden ? [] : operation.log,
        result: isHidden ? {} : operation.result,
      };
    }, wait);
  }

  async cancel(id: number, grant?: Grant): Promise<OperationSummary> {
    if (!this.#find(id, grant).grant && grant) throw forbidden(`only an operator may cancel operation ${id}`);
    await this.#runner.cancel(id);
    return this.#summaryOf(this.#find(id, grant), grant);
  }

  #find(id: number, grant: Grant | undefined): Operation {
    const operation = this.#runner.find(id);
    if (operation && isVisible(operation, grant)) return operation;
    throw new ServiceError(
      "services.not-found",
      `operation not found; agent operation list shows those that run and the last ${operationLimits.finished} others`,
    );
  }

  #summaryOf(operation: Operation, grant: Grant | undefined): OperationSummary {
    const { id, kind, subject, project, user, state, startedAt, finishedAt, problem } = operation;
    const progress = this.#runner.progressOf(operation);
    return {
      id,
      kind,
      subject,
      project,
      ...(user && { user }),
      state,
      startedAt,
      finishedAt,
      problem,
      ...progress,
      ...(hidesDetails(operation, grant) && { step: null, problem: null }),
    };
  }
}

/** An operator's operation may name the services of other projects that share a volume. */
function hidesDetails(operation: Operation, grant: Grant | undefined): boolean {
  return Boolean(grant) && !operation.grant;
}

function isVisible({ project }: Operation, grant: Grant | undefined): boolean {
  return hasProject(grant, project ?? defaultProject);
}
