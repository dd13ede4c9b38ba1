/** The host names that need a certificate, from the endpoints records. */

import { parseRecord } from "../../../../cluster/records/core/record.ts";
import { recordKeys } from "../../../rollout/controller/core/records.ts";
import { isEndpoints, routesIn } from "../../../spec/model/endpoints.ts";
import { isPrivateName } from "./names.ts";
import type { Records } from "./records.ts";

export const endpointsPrefix: string = recordKeys.endpoints("");

export class WantedNames {
  /** For each host, the records that route it, and whether they ask for the private CA. */
  readonly #hosts = new Map<string, Map<string, boolean>>();
  readonly #byRecord = new Map<string, ReadonlyMap<string, boolean>>();

  get hosts(): Iterable<string> {
    return this.#hosts.keys();
  }

  /** One route that asks for the private CA is enough, because a public CA publishes every name that it certifies. */
  sourceOf(host: string): "acme" | "private" | undefined {
    const users = this.#hosts.get(host);
    return users && (isPrivateName(host) || [...users.values()].includes(true) ? "private" : "acme");
  }

  /** Reads one endpoints record again. Returns the hosts whose routes have changed. */
  update(records: Records, key: string): string[] {
    const record = records.get(key);
    const endpoints = [record && parseRecord(record)].find(isEndpoints);
    const [before, after] = [this.#byRecord.get(key), new Map<string, boolean>()];
    for (const { host, http, privateCertificate } of endpoints ? routesIn(endpoints) : [])
      if (http !== "only") after.set(host, after.get(host) || privateCertificate === true);
    if (after.size > 0) this.#byRecord.set(key, after);
    else this.#byRecord.delete(key);
    const hosts = new Set([...(before?.keys() ?? []), ...after.keys()]);
    const changed = [...hosts].filter((host) => before?.get(host) !== after.get(host));
    for (const host of changed) {
      const users = this.#hosts.get(host) ?? new Map<string, boolean>();
      if (after.has(host)) users.set(key, after.get(host)!);
      else users.delete(key);
      if (users.size > 0) this.#hosts.set(host, users);
      else this.#hosts.delete(host);
    }
    return changed;
  }
}
