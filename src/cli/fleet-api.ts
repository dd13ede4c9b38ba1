/** The fleet HTTP API as the commands use it (fleet.md 1). */

import { Agent } from "node:http";
import type { Api } from "../agent/routes.ts";
import { requirementsOf } from "../units/core/requirements.ts";
import type { UnitOption } from "../units/core/unit-file.ts";
import { regroupOptions } from "../units/core/unit-options.ts";
import type { ApiClient } from "./client.ts";
import { machineNames } from "./machine/names.ts";

export type FleetUnit = Api["GET /fleet/v1/units/:name"]["response"];
export type FleetUnitState = NonNullable<Api["GET /fleet/v1/state"]["response"]["states"]>[number];
export type FleetMachine = NonNullable<Api["GET /fleet/v1/machines"]["response"]["machines"]>[number];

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

export class FleetApi {
  readonly #client: ApiClient;

  constructor(client: ApiClient) {
    this.#client = client;
  }

  /** The unit, or undefined if the cluster does not know it. A unit that was just stopped is told as it is (units/api/lowered-units.ts). */
  async unit(name: string): Promise<FleetUnit | undefined> {
    const input = { params: { name }, query: { exact: "" } };
    return (await this.#client.find("GET /fleet/v1/units/:name", input)) ?? undefined;
  }

  /** Host names by machine ID; empty at a real fleetd. */
  names(): Promise<ReadonlyMap<string, string>> {
    return machineNames(this.#client);
  }

  /** Why the unit is where it is, or nowhere; undefined where that cannot be had (a real fleetd). */
  async reason(name: string): Promise<string | undefined> {
    return (await this.#client.optional("GET /argosy/v1/units/:name/explain", { params: { name } }))?.reason;
  }

  /**
   * Waits up to half a second for the unit to come up, without a question every few milliseconds. False, at once, where that cannot be had: from a
   * real fleetd.
   */
  async settled(name: string, withinMs = 500): Promise<boolean> {
    const input = { params: { name }, query: { within: withinMs } };
    return (await this.#client.optional("GET /argosy/v1/units/:name/settled", input)) !== null;
  }

  /** Creates, replaces, or changes the desired state (fleet.md 1.5). */
  async put(
    name: string,
    change: { options?: readonly UnitOption[]; desiredState?: Goal; stop?: true },
  ): Promise<void> {
    const options = change.options && regroupOptions(change.options);
    await this.#client.call("PUT /fleet/v1/units/:name", {
      params: { name },
      body: { name, ...change, options },
    });
  }

  /** Whether there was one to remove. */
  async remove(name: string): Promise<boolean> {
    return (await this.#client.find("DELETE /fleet/v1/units/:name", { params: { name } })) !== null;
  }

  units(): Promise<FleetUnit[]> {
    return allPages("units", (query, agent) => this.#client.call("GET /fleet/v1/units", { query, agent }));
  }

  machines(): Promise<FleetMachine[]> {
    return allPages("machines", (query, agent) =>
      this.#client.call("GET /fleet/v1/machines", { query, agent }),
    );
  }

  /** Sets metadata that outlive the agent's restarts (fleet.md 1.6); an empty value takes the key away. */
  async setMetadata(
    machine: string,
    metadata: ReadonlyArray<readonly [key: string, value: string]>,
  ): Promise<void> {
    const operations = metadata.map(([key, value]) => ({
      op: value === "" ? ("remove" as const) : ("add" as const),
      path: `/${machine}/metadata/${key}`,
      value: { value },
    }));
    await this.#client.call("PATCH /fleet/v1/machines", { body: operations });
  }

  states(unitName?: string): Promise<FleetUnitState[]> {
    return allPages("states", (query, agent) =>
      this.#client.call("GET /fleet/v1/state", { query: { unitName, ...query }, agent }),
    );
  }
}

interface PageToken {
  readonly nextPageToken?: string | undefined;
}

async function allPages<Field extends string, Item>(
  field: Field,
  read: (
    query: PageToken,
    agent: Agent,
  ) => Promise<PageToken & { readonly [F in Field]?: readonly Item[] | undefined }>,
): Promise<Item[]> {
  const items: Item[] = [];
  // All pages over one connection: they are then of one list, whatever changes meanwhile.
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  try {
    let nextPageToken: string | undefined;
    do {
      const page = await read({ nextPageToken }, agent);
      for (const item of page[field] ?? []) items.push(item);
      nextPageToken = page.nextPageToken;
    } while (nextPageToken);
    return items;
  } finally {
    agent.destroy();
  }
}
