/** Whether the records allow only one replica of a service to write to a host path. */

import { jsonOrNull } from "../../../../base/json.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import {
  goalOf,
  isState,
  recordKeys,
  type ServiceState,
  type Version,
} from "../../../rollout/controller/core/records.ts";
import { asPrefix } from "../../../spec/model/volumes.ts";

export function isSoleWriter({ records }: Registry, service: string, version: number, path: string): boolean {
  const read = (key: string): unknown => jsonOrNull(records.get(key)?.value);
  const state = read(recordKeys.state(service)) as ServiceState;
  if (!isState(state, service)) return false;
  const { replicas } = goalOf(state) ?? state.target;
  const shared = (read(recordKeys.version(service, version)) as Version | null)?.spec?.sharedPaths ?? [];
  return (
    replicas !== "all" && replicas <= 1 && !shared.some((each) => asPrefix(path).startsWith(asPrefix(each)))
  );
}
