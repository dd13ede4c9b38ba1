/** The commands on projects, as the leader performs them. */
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { DeployResponse } from "../../../rollout/controller/core/views/views.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import type { ClientFailure } from "../../../rollout/releases/core/views.ts";
import { readReleaseOrigin } from "../../../spec/model/application.ts";
import { forbidden } from "../../../spec/model/grant.ts";
import { type OperationPorts, userName } from "../../services/shell/deploys.ts";
import type { LeaderTask } from "../../services/shell/leader-access.ts";
import { summariesOf } from "../../services/shell/operations.ts";
import { awaitRecords } from "../../services/shell/project-intents.ts";
import type { ProjectStatus, ProjectSummary } from "../core/status.ts";
import { Drills } from "./drills.ts";
import { Expiry } from "./expiry.ts";
import { ProjectProcedures } from "./procedures.ts";
import { Projects, type RemovalOptions, type RollbackOptions } from "./projects.ts";
import { Surveys } from "./survey.ts";

export function projectTask(ports: OperationPorts): LeaderTask<ProjectCommands> {
  return {
    name: "projects",
    confine: (projects, grant) => projects.within(grant),
    isNeededAtStart: async () => true,
    open: (controller) => leadProjects(controller, ports),
  };
}

/** Also starts the leader's own work on projects, which ends with the controller. */
export function leadProjects(controller: Controller, ports: OperationPorts): ProjectCommands {
  new ProjectProcedures(controller, ports).register();
  new Drills(controller, ports).start();
  new Expiry(controller, ports).start();
  return new ProjectCommands(controller, ports);
}

export class ProjectCommands {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #grant: Grant | undefined;
  readonly #surveys: Surveys;
  readonly #projects: Projects;

  constructor(
    controller: Controller,
    ports: OperationPorts,
    grant?: Grant,
    surveys: Surveys = new Surveys(controller, ports),
  ) {
    this.#surveys = surveys;
    this.#controller = controller;
    this.#ports = ports;
    this.#grant = grant;
    this.#projects = new Projects(controller, ports, grant, surveys);
  }

  /** The commands as a deployer may run them. */
  within(grant: Grant): ProjectCommands {
    return new ProjectCommands(this.#controller, this.#ports, grant, this.#surveys);
  }

  async projects(): Promise<{ projects: ProjectSummary[] }> {
    return {
      projects: await this.#projects.list(
        await summariesOf(this.#controller, this.#ports.clock, this.#grant),
      ),
    };
  }

  async project(name: string): Promise<ProjectStatus> {
    await awaitRecords(this.#controller);
    return this.#projects.status(name);
  }

  switchProject(project: string, stops: boolean, user?: unknown): Promise<DeployResponse> {
    return this.#projects.switch(project, stops, userName(user));
  }

  rollbackProject(
    project: string,
    force: boolean,
    user?: unknown,
    leavesData?: boolean,
  ): Promise<DeployResponse> {
    return this.#projects.rollback(project, { force, keepsSecrets: false, leavesData }, userName(user));
  }

  rollbackProjectWithSecrets(
    project: string,
    force: boolean,
    user?: unknown,
    leavesData?: boolean,
  ): Promise<DeployResponse> {
    return this.#projects.rollback(project, { force, keepsSecrets: true, leavesData }, userName(user));
  }

  rollbackRelease(project: string, options: RollbackOptions, user?: unknown): Promise<DeployResponse> {
    return this.#projects.rollback(project, { ...options, staysAfterFailure: true }, userName(user));
  }

  planReleaseRollback(project: string, to: number, options: RollbackOptions): Promise<DeployResponse> {
    return this.#projects.rollback(project, { ...options, to: Number(to), isDryRun: true }, undefined);
  }

  recordFailedRelease(
    project: string,
    failure: ClientFailure,
    origin: unknown,
    user?: unknown,
  ): Promise<{ number: number }> {
    return this.#projects.recordFailure(project, failure, readReleaseOrigin(origin ?? {}), userName(user));
  }

  async drillProject(
    project: string,
    everyMs: number | null,
    user?: unknown,
  ): Promise<{ operation: number | null }> {
    if (this.#grant) throw forbidden("this command needs the operator role");
    return {
      operation: await new Drills(this.#controller, this.#ports).begin(project, everyMs, userName(user)),
    };
  }

  previewProjectRollback(project: string): Promise<{ oldSecrets: string[] }> {
    return this.#projects.previewRollback(project);
  }

  removeProject(project: string, options: RemovalOptions, user?: unknown): Promise<DeployResponse> {
    return this.#projects.remove(project, options, userName(user));
  }
}
