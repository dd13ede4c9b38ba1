import { recordKeys, storeKey } from "../../src/apps/rollout/controller/core/records.ts";
import { put } from "../../src/units/core/registry-writes.ts";

/** Rewrites the records of a project as those of 0.6.0 for a file with `name:` and without networks. */
export async function openProject(world, project: string): Promise<void> {
  const { catalog } = world.cluster();
  const success = catalog
    .inProject(project)
    .flatMap((name) => [
      put(
        storeKey(recordKeys.state(name)),
        JSON.stringify({ ...catalog.state(name), hasOwnNames: undefined }),
      ),
      ...catalog
        .keptVersions(name)
        .map((version) =>
          put(
            storeKey(recordKeys.version(name, version.version)),
            JSON.stringify({ ...version, spec: { ...version.spec, networks: undefined } }),
          ),
        ),
    ]);
  await world.kv.txn({ success });
  await world.pass();
}
