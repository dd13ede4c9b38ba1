/** Loads a registry as its view does after a full read. */
import { Registry, type RegistryChange, type RegistryDelta } from "../../src/units/core/registry.ts";

/** Starts again from all keys under the prefix, as they were at `revision`. */
export function resetRegistry(
  registry: Registry,
  changes: readonly RegistryChange[],
  revision: number,
): RegistryDelta {
  const fresh = new Registry();
  fresh.apply(changes, revision);
  return registry.become(fresh, revision);
}
