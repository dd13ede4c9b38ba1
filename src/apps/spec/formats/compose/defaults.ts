/** Applies the defaults of Compose where they differ from those of [X-Deploy], and notes the behaviour that still differs. */
import { isNamedVolume, type VolumeSpec } from "../../model/spec.ts";
import type { Draft } from "../draft.ts";

const checkMs = 30_000;

/** Call it once the services are related, which decides on the owners of volumes. */
export function completeAsCompose(draft: Draft, drafts: readonly Draft[]): void {
  const test = draft.originOf("health.probe");
  if (test?.key.endsWith(".healthcheck.test"))
    for (const field of ["intervalMs", "timeoutMs"] as const)
      if (draft.get(`health.${field}`) === undefined) draft.at(test).set(`health.${field}`, checkMs);
  noteSeparateVolumes(draft);
  const checked = drafts.filter(
    (other) => draft.startsAfter.includes(other.name) && other.get("health.probe"),
  );
  if (checked.length > 0)
    draft.problems.note(
      `unlike in Compose, ${draft.name} waits for the health check of ${checked.map(({ name }) => name).join(", ")}, although the condition is service_started`,
    );
}

/** The members of a database are expected to have separate data. */
function noteSeparateVolumes(draft: Draft): void {
  if (!(Number(draft.get("replicas")) > 1) || draft.get("primary") || draft.get("replicaSet")) return;
  const names = draft
    .list<VolumeSpec>("volumes")
    .filter((mount) => isNamedVolume(mount) && !mount.sharing && !mount.owner)
    .map(({ source }) => source);
  if (names.length > 0)
    draft.problems.note(
      `unlike in Compose, the replicas of ${draft.name} do not share ${[...new Set(names)].join(", ")} by default; give the volume "x-argosy: {Sharing: shared}" or "Sharing: per-replica"`,
    );
}
