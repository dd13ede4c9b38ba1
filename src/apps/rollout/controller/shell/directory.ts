/** The endpoints and members of all services as this host last saw them. It does not change while the store is unreachable. */

import { Appointment } from "../../../../base/appointment.ts";
import type { Clock } from "../../../../base/ports.ts";
import { parseRecord } from "../../../../cluster/records/core/record.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import { type Endpoints, isEndpoints } from "../../../spec/model/endpoints.ts";
import { isMembership, MemberIndex, membershipPrefix } from "../../../spec/model/membership.ts";
import { recordKeys } from "../core/records.ts";

/** `before` is undefined for a new service, and `after` for a removed one. */
export interface DirectoryChange {
  readonly before: Endpoints | undefined;
  readonly after: Endpoints | undefined;
}

type MembersListener = (services: readonly string[], addresses: readonly string[]) => void;

/** This host applies a change after `fraction` of its `applyWithinMs`. */
interface Jitter {
  readonly clock: Clock;
  readonly fraction: number;
}

const prefix = recordKeys.endpoints("");
const delayMsMax = 20_000;

export class Directory {
  readonly members = new MemberIndex();
  readonly #memberListeners: MembersListener[] = [];
  readonly #services = new Map<string, Endpoints>();
  readonly #listeners: ((changes: readonly DirectoryChange[]) => void)[] = [];
  readonly #view: RegistryView;
  readonly #jitter: Jitter | undefined;
  readonly #delayed: Appointment | undefined;
  /** The records that have been received and not applied. Undefined for a removed service. */
  readonly #pending = new Map<string, Endpoints | undefined>();
  #revision = 0;

  /** Without `jitter`, every change is applied at once. */
  constructor(view: RegistryView, jitter?: Jitter) {
    this.#jitter = jitter;
    this.#delayed = jitter && new Appointment({ act: () => this.#apply() }, jitter);
    this.#view = view;
    view.onChange(({ records }) => this.#update(records));
    this.#update(view.registry.records.keys());
  }

  get services(): ReadonlyMap<string, Endpoints> {
    return this.#services;
  }

  /** The registry's revision at the last change. 0 until the registry has been read: `services` is then unknown, not empty. */
  get revision(): number {
    return this.#revision;
  }

  /** Called after each change, and when the registry has first been read, even if there is no service. */
  onChange(listener: (changes: readonly DirectoryChange[]) => void): void {
    this.#listeners.push(listener);
  }

  /** As `onChange`, with the services and addresses whose membership has changed. */
  onMembersChange(listener: MembersListener): void {
    this.#memberListeners.push(listener);
  }

  close(): void {
    this.#delayed?.cancel();
  }

  /** Applies all pending records together, so that `revision` holds for every service. */
  #apply(): void {
    this.#delayed?.cancel();
    const changes: DirectoryChange[] = [];
    for (const [name, after] of this.#pending) {
      changes.push({ before: this.#services.get(name), after });
      if (after) this.#services.set(name, after);
      else this.#services.delete(name);
    }
    this.#pending.clear();
    this.#revision = this.#view.registry.revision;
    for (const listener of this.#listeners) listener(changes);
  }

  #update(keys: Iterable<string>): void {
    const { records, revision } = this.#view.registry;
    let withinMs = Number.POSITIVE_INFINITY;
    const [services, addresses]: [string[], string[]] = [[], []];
    for (const key of keys) {
      if (key.startsWith(membershipPrefix)) {
        const [name, record] = [key.slice(membershipPrefix.length), records.get(key)];
        services.push(name);
        addresses.push(...this.members.set(name, [record && parseRecord(record)].find(isMembership)));
      }
      if (!key.startsWith(prefix)) continue;
      const [name, record] = [key.slice(prefix.length), records.get(key)];
      const after = [record && parseRecord(record)].find(isEndpoints);
      this.#pending.set(name, after);
      withinMs = Math.min(withinMs, Number(after?.applyWithinMs) || 0, delayMsMax);
    }
    if (revision === 0) return;
    const isFirst = this.#revision === 0;
    const hasChanges = Number.isFinite(withinMs);
    if (isFirst || withinMs <= 0 || (hasChanges && !this.#jitter)) this.#apply();
    else if (hasChanges) this.#delayed!.within(withinMs * this.#jitter!.fraction);
    if (isFirst || services.length > 0)
      for (const listener of this.#memberListeners) listener(services, addresses);
  }
}
