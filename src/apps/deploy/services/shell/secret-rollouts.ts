/** Brings the new value of a secret to the services that use it. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import {
  isInProgress,
  recordKeys,
  type ServiceState,
  type Version,
} from "../../../rollout/controller/core/records.ts";
import { assertOpened } from "../../../rollout/controller/core/sealed-values.ts";
import type { DeployResponse, ServiceChange } from "../../../rollout/controller/core/views/views.ts";
import { type Controller, NotWrittenError } from "../../../rollout/controller/shell/controller.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { deployedSpec, stateOf } from "../core/commands.ts";
import { type CurrentSecrets, decideJobSecrets } from "../core/secret-values.ts";
import type { Deploys, OperationPorts } from "./deploys.ts";
import { awaitRecords, isInDeploy } from "./project-intents.ts";
import { writeOutcome } from "./write-outcome.ts";

/** What else keeps a service from a rollout, such as a move of its volume, does not change its state. */
const retryMs = 10_000;

export async function currentSecrets(
  versions: readonly Version[],
  ports: OperationPorts,
): Promise<CurrentSecrets> {
  const names = new Set(versions.flatMap(({ secretVersions }) => Object.keys(secretVersions)));
  return names.size > 0 ? ports.secretVersions([...names]) : new Map();
}

export class SecretRollouts {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #deploys: Deploys;
  readonly #grant: Grant | undefined;

  constructor(controller: Controller, ports: OperationPorts, deploys: Deploys, grant: Grant | undefined) {
    this.#controller = controller;
    this.#ports = ports;
    this.#deploys = deploys;
    this.#grant = grant;
  }

  /** Finishes what `roll` has had to leave, for as long as this agent leads. */
  start(): void {
    const controller = this.#controller;
    const prefix = recordKeys.state("");
    const isPending = (key: string): boolean =>
      key.startsWith(prefix) &&
      Boolean(controller.cluster.catalog.state(key.slice(prefix.length))?.pendingSecret);
    controller.runTask({ action: "roll out a secret", step: () => this.#rollPending() }, isPending);
  }

  /** Each service rolls by itself. One that cannot does not keep the others from it, and follows later. Rejects with ServiceError then. */
  async roll(secret: string, services: readonly string[]): Promise<DeployResponse> {
    const changes: ServiceChange[] = [];
    const problems: string[] = [];
    await awaitRecords(this.#controller);
    for (const service of services) {
      const { catalog } = this.#controller.cluster;
      const spec = catalog.version(service, catalog.state(service)?.target.version)?.spec;
      if (spec?.mode === "job" && spec.schedule === null) continue;
      const result = await this.#apply(service, secret);
      if (typeof result !== "string") changes.push(...result);
      else {
        problems.push(`${service} gets it as soon as it can roll: ${result}`);
        await this.#setPending(service, () => secret);
      }
    }
    if (problems.length > 0) throw new ServiceError("services.conflict", problems.join("; "));
    return { changes };
  }

  async refreshJob(name: string): Promise<void> {
    const { catalog } = this.#controller.cluster;
    const version = catalog.goalVersion(stateOf(name, catalog));
    if (version?.spec.mode !== "job") return;
    const current = await currentSecrets([version], this.#ports);
    await writeOutcome(this.#controller, this.#grant, (cluster) => ({
      edits: decideJobSecrets(stateOf(name, cluster.catalog), current, cluster),
    }));
  }

  async #rollPending(): Promise<number> {
    const states = (): ServiceState[] =>
      this.#controller.cluster.catalog.states().filter((each) => each.pendingSecret);
    for (const { name, pendingSecret, rollout, stable } of states()) {
      if (isInProgress(rollout.phase)) continue;
      // A service without a deployed version gets the value with its next deploy.
      if (stable && typeof (await this.#apply(name, pendingSecret!)) === "string") continue;
      await this.#setPending(name, (now) => (now === pendingSecret ? undefined : now));
    }
    return states().length > 0 ? retryMs : Number.POSITIVE_INFINITY;
  }

  /** A string says why the service cannot roll now. */
  async #apply(service: string, secret: string): Promise<readonly ServiceChange[] | string> {
    try {
      const specsOf = (cluster: Cluster): ServiceSpec[] => {
        // A deploy fails if one of its services gets another version before the others have finished.
        if (isInDeploy(service, this.#controller))
          throw conflict(`${service} is part of a deploy in progress`);
        return [deployedSpec(service, cluster)];
      };
      return (await this.#deploys.apply(specsOf, { cause: `secret ${secret} updated` })).changes;
    } catch (error) {
      if (!(error instanceof ServiceError) || error instanceof NotWrittenError) throw error;
      return error.message;
    }
  }

  #setPending(service: string, change: (pending: string | undefined) => string | undefined): Promise<void> {
    return this.#controller.change(({ catalog }, write) => {
      const state = catalog.state(service);
      const pendingSecret = change(state?.pendingSecret);
      if (state && !state.removing && pendingSecret !== state.pendingSecret)
        write.edit({ state: { ...state, pendingSecret } });
    });
  }
}

export async function assertSecretsKept(earlier: Version, { hasSecret }: OperationPorts): Promise<void> {
  assertOpened(earlier);
  const { spec, secretVersions } = earlier;
  for (const [secret, version] of Object.entries(secretVersions)) {
    if (await hasSecret(secret, version)) continue;
    const problem = `that version of ${spec.name} uses a value of the secret ${secret} that has been deleted`;
    throw conflict(`${problem}; deploy its file again instead`);
  }
}
