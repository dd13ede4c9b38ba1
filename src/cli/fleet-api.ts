/** The fleet HTTP API as the commands use it (fleet.md 1). */

import { Agent } from "node:http";
import { requirementsOf } from "../units/core/requirements.ts";
import type { UnitOption } from "../units/core/unit-file.ts";
import { regroupOptions } from "../units/core/unit-options.ts";
import type { ApiClient } from "./client.ts";
import { machineNames } from "./machine/names.ts";

export interface FleetUnit {
  readonly name: string;
  readonly options?: readonly UnitOption[];
  readonly desiredState: string;
  /** Absent for global units. */
  readonly currentState?: string;
  readonly machineID?: string;
}

export interface FleetUnitState {
  readonly name: string;
  readonly hash?: string;
  readonly machineID?: string;
  readonly systemdLoadState?: string;
  readonly systemdActiveState?: string;
  readonly systemdSubState?: string;
  readonly restarts?: number;
  readonly exitStatus?: number;
}

export interface FleetMachine {
  readonly id: string;
  readonly primaryIP?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

/** A desired state (fleet.md 1.3). */
export type Goal = "inactive" | "loaded" | "launched";

/** Whether the unit runs on every machine that fits, and so has no single current state (fleet.md 4). */
export function isGlobal({
  name,
  options,
}: {
  name: string;
  options?: readonly UnitOption[] | undefined;
}): boolean {
  return requirementsOf(name, options ?? []).global;
}

type Page<Key extends string, Item> = { readonly [key in Key]?: readonly Item[] } & {
  readonly nextPageToken?: string;
};

export class FleetApi {
  readonly #client: ApiClient;

  constructor(client: ApiClient) {
    this.#client = client;
  }

  /** The unit, or undefined if the cluster does not know it. A unit that was just stopped is told as it is (units/api/lowered-units.ts). */
  async unit(name: string): Promise<FleetUnit | undefined> {
    const answer = await this.#client.send("GET", `${unitPath(name)}?exact`);
    if (answer.status === 404) return undefined;
    if (answer.status !== 200) throw this.#client.refusal(answer);
    return this.#client.json<FleetUnit>(answer);
  }

  /** Host names by machine ID; empty at a real fleetd. */
  names(): Promise<ReadonlyMap<string, string>> {
    return machineNames(this.#client);
  }

  /** Why the unit is where it is, or nowhere; undefined where that cannot be had (a real fleetd). */
  async reason(name: string): Promise<string | undefined> {
    const answer = await this.#client.send("GET", `/argosy/v1/units/${encodeURIComponent(name)}/explain`);
    return answer.status === 200 ? this.#client.json<{ reason?: string }>(answer).reason : undefined;
  }

  /**
   * Waits up to half a second for the unit to come up, without a question every few milliseconds. False, at once, where that cannot be had: from a
   * real fleetd.
   */
  async settled(name: string, withinMs = 500): Promise<boolean> {
    const path = `/argosy/v1/units/${encodeURIComponent(name)}/settled?within=${withinMs}`;
    return (await this.#client.send("GET", path)).status === 200;
  }

  /** Creates, replaces, or changes the desired state (fleet.md 1.5). */
  async put(name: string, change: { options?: readonly UnitOption[]; desiredState?: string }): Promise<void> {
    const options = change.options && regroupOptions(change.options);
    const answer = await this.#client.send(
      "PUT",
      unitPath(name),
      JSON.stringify({ name, ...change, options }),
    );
    if (answer.status !== 201 && answer.status !== 204) throw this.#client.refusal(answer);
  }

  /** Whether there was one to remove. */
  async remove(name: string): Promise<boolean> {
    const answer = await this.#client.send("DELETE", unitPath(name));
    if (answer.status === 404) return false;
    if (answer.status !== 204) throw this.#client.refusal(answer);
    return true;
  }

  units(): Promise<FleetUnit[]> {
    return this.#pages<"units", FleetUnit>("units");
  }

  machines(): Promise<FleetMachine[]> {
    return this.#pages<"machines", FleetMachine>("machines");
  }

  /** Sets metadata that outlive the agent's restarts (fleet.md 1.6); an empty value takes the key away. */
  async setMetadata(
    machine: string,
    metadata: ReadonlyArray<readonly [key: string, value: string]>,
  ): Promise<void> {
    const operations = metadata.map(([key, value]) => ({
      op: value === "" ? "remove" : "add",
      path: `/${machine}/metadata/${key}`,
      value: { value },
    }));
    const answer = await this.#client.send("PATCH", "/fleet/v1/machines", JSON.stringify(operations));
    if (answer.status !== 204) throw this.#client.refusal(answer);
  }

  states(unitName?: string): Promise<FleetUnitState[]> {
    const query = unitName === undefined ? "" : `?unitName=${encodeURIComponent(unitName)}`;
    return this.#pages<"states", FleetUnitState>("states", `state${query}`);
  }

  async #pages<Key extends string, Item>(key: Key, path: string = key): Promise<Item[]> {
    const items: Item[] = [];
    // All pages over one connection: they are then of one list, whatever changes meanwhile.
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    try {
      let token: string | undefined;
      do {
        const join = path.includes("?") ? "&" : "?";
        const query = token === undefined ? "" : `${join}nextPageToken=${encodeURIComponent(token)}`;
        const answer = await this.#client.send("GET", `/fleet/v1/${path}${query}`, undefined, agent);
        if (answer.status !== 200) throw this.#client.refusal(answer);
        const page = this.#client.json<Page<Key, Item>>(answer);
        const some: readonly Item[] = page[key] ?? [];
        for (const item of some) items.push(item);
        token = page.nextPageToken;
      } while (token);
      return items;
    } finally {
      agent.destroy();
    }
  }
}

function unitPath(name: string): string {
  return `/fleet/v1/units/${encodeURIComponent(name)}`;
}
