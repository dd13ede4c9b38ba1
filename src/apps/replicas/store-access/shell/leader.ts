/** The leader's part: issues the certificates of replicas, and performs the steps of core/lifetime.ts. */
import { utf8 } from "../../../../base/bytes.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { TrustError } from "../../../../cluster/trust/core/errors.ts";
import type { Issued } from "../../../../cluster/trust/core/messages.ts";
import { servicePrefixOf } from "../../../../cluster/trust/core/service-access.ts";
import { randomHex } from "../../../../cluster/trust/host/ca.ts";
import type { ServiceAccounts } from "../../../../cluster/trust/shell/service-accounts.ts";
import type { KvClient } from "../../../../store/state/kv.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import { UnitStore } from "../../../../units/shell/unit-store.ts";
import { recordKeys, storeKey } from "../../../rollout/controller/core/records.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { settingsOf } from "../../../spec/model/replica-unit.ts";
import { volumeKeyPrefix } from "../../../spec/model/volumes.ts";
import { delaysRevocation, factsOf, nextStep } from "../core/lifetime.ts";

export interface StoreCredentials extends Issued {
  readonly prefix: string;
}

interface Modules {
  readonly accounts: ServiceAccounts;
  readonly kv: KvClient;
  readonly view: Pick<RegistryView, "reached">;
  readonly clock: Clock;
  readonly logger: Logger;
}

const stopCheckMs = 1000;

export class StoreAccessLeader {
  readonly #controller: Controller;
  readonly #modules: Modules;
  readonly #queue = new SerialQueue();
  /** The state keys of the services that may have a record. */
  readonly #watched = new Set<string>();
  /** By service, since when its revocation has been delayed. */
  readonly #delayed = new Map<string, number>();

  constructor(controller: Controller, modules: Modules) {
    this.#controller = controller;
    this.#modules = modules;
    const step = async (): Promise<number> => {
      for (const { name } of await modules.accounts.list())
        await this.#queue.run(() => this.#reconcile(name), name);
      return this.#delayed.size > 0 ? stopCheckMs : Number.POSITIVE_INFINITY;
    };
    const loop = new TaskLoop(
      { action: "update the store access of services", gapMs: 200, step },
      { ...modules, signal: controller.signal },
    );
    controller.onRecords((keys) => {
      if ([...keys].some((key) => this.#watched.has(key) || key.startsWith(volumeKeyPrefix))) loop.wake();
    });
  }

  /** Rejects with AgentError. */
  async issue(unit: string, machineId: string | null, publicKey: string): Promise<StoreCredentials> {
    const stored = await new UnitStore(this.#modules).read(unit);
    if (machineId === null || stored?.seen.target !== machineId)
      throw new TrustError("trust.not-found", `${unit} is not assigned to the calling host`);
    const settings = settingsOf(stored.content.options);
    if (!settings?.storeAccess) throw new TrustError("trust.not-found", `${unit} has no StoreAccess=`);
    const { service } = settings;
    return this.#queue.run(async () => {
      await this.#reconcile(service);
      const issued = await this.#modules.accounts.issue(service, machineId, publicKey);
      return { ...issued, prefix: servicePrefixOf(service) };
    }, service);
  }

  async #reconcile(service: string): Promise<void> {
    const { accounts, kv, view, clock, logger } = this.#modules;
    const stateKey = recordKeys.state(service);
    this.#watched.add(stateKey);
    for (;;) {
      const record = await accounts.get(service);
      const [state] = (await kv.range({ key: utf8.encode(storeKey(stateKey)), keys_only: true })).kvs;
      await view.reached(state?.mod_revision ?? 0);
      // The catalog of a former leader is no longer updated.
      if (this.#controller.isClosed) throw new TrustError("trust.unavailable", "the leader has changed");
      const { catalog } = this.#controller.cluster;
      const facts = factsOf(service, state?.create_revision ?? 0, catalog);
      const step = nextStep(record, facts, randomHex(8));
      const since = this.#delayed.get(service) ?? clock.now();
      if (step?.type === "revoke" && delaysRevocation(facts, clock.now() - since, catalog)) {
        this.#delayed.set(service, since);
        return;
      }
      this.#delayed.delete(service);
      if (step === null) {
        if (!record) this.#watched.delete(stateKey);
        return;
      }
      if (step.type === "delete") await accounts.delete(step.record);
      else await accounts.replace(service, record, step.record);
      logger.info({ service, change: step.type }, "changed the store access of a service");
    }
  }
}
