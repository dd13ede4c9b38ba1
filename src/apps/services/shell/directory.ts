/** The endpoints and members of all services as this host last saw them. It does not change while the store is unreachable. */

import { parseRecord } from "../../../records/core/record.ts";
import type { RegistryView } from "../../../units/shell/registry-view.ts";
import { type Endpoints, isEndpoints } from "../../spec/endpoints.ts";
import { isMembership, MemberIndex, membershipPrefix } from "../../spec/membership.ts";
import { recordKeys } from "../core/records.ts";

/** `before` is undefined for a new service, and `after` for a removed one. */
export interface DirectoryChange {
  readonly before: Endpoints | undefined;
  readonly after: Endpoints | undefined;
}

type MembersListener = (services: readonly string[], addresses: readonly string[]) => void;

const prefix = recordKeys.endpoints("");

export class Directory {
  readonly members = new MemberIndex();
  readonly #memberListeners: MembersListener[] = [];
  readonly #services = new Map<string, Endpoints>();
  readonly #listeners: ((changes: readonly DirectoryChange[]) => void)[] = [];
  readonly #view: RegistryView;
  #revision = 0;

  constructor(view: RegistryView) {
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

  #update(keys: Iterable<string>): void {
    const { records, revision } = this.#view.registry;
    const changes: DirectoryChange[] = [];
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
      changes.push({ before: this.#services.get(name), after });
      if (after) this.#services.set(name, after);
      else this.#services.delete(name);
    }
    if (revision === 0) return;
    const isFirst = this.#revision === 0;
    if (isFirst || changes.length > 0) {
      this.#revision = revision;
      for (const listener of this.#listeners) listener(changes);
    }
    if (isFirst || services.length > 0)
      for (const listener of this.#memberListeners) listener(services, addresses);
  }
}
