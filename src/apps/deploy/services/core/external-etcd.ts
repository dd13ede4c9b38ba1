/** The check of a deploy on a cluster whose store is an external etcd. */
import { invalid } from "../../../../cluster/records/core/service-error.ts";
import { externalEtcdProblem } from "../../../spec/model/external-etcd.ts";
import type { PullPolicy } from "../../../spec/model/image.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";

/**
 * Throws ServiceError for a setting without which the service cannot run. Returns a note for each setting that has no effect, because
 * earlier releases deployed such files.
 */
export function checkForExternalEtcd(
  specs: readonly ServiceSpec[],
  pull: ReadonlyMap<string, PullPolicy>,
): string[] {
  const notes: string[] = [];
  for (const { name, routes, storeAccess, secrets, files, container, backupCommand } of specs) {
    if (routes) throw invalid(name, "routes.0", externalEtcdProblem("routes and their certificates"));
    if (storeAccess)
      throw invalid(name, "storeAccess", externalEtcdProblem("store credentials (StoreAccess=)"));
    if (secrets.length > 0) throw invalid(name, "secrets.0", externalEtcdProblem("secrets"));
    if (files?.length)
      throw invalid(name, "files.0", externalEtcdProblem("mounted files with a relative path"));
    if (container?.autoUpdate || pull.get(name) === "always")
      notes.push(`${name}: ${externalEtcdProblem("image updates (AutoUpdate=, --pull)")}`);
    if (backupCommand)
      notes.push(
        `${name}: BackupCommand= never runs: ${externalEtcdProblem("backups and snapshot restores")}`,
      );
  }
  return notes;
}
