/** A version pins the values of its secrets, so running it again can bring back a password that has since been changed. */
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { isInProgress, type ServiceState, type Version } from "../../../rollout/controller/core/records.ts";
import { copyOfVersion } from "../../../rollout/controller/core/version-copy.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";
import { type Draft, withNewVersion } from "./project-plan.ts";

/** The version of each secret's present value, by name. */
export type CurrentSecrets = ReadonlyMap<string, number>;

/** The secrets for which `version` has an old value that `running` does not have. */
export function oldSecretsOf(
  version: Version,
  running: Version | undefined,
  current: CurrentSecrets,
): string[] {
  return Object.entries(version.secretVersions)
    .filter(([name, pin]) => pin !== (current.get(name) ?? pin) && pin !== running?.secretVersions[name])
    .map(([name]) => name);
}

export function oldSecretWarnings(names: readonly string[], service: string): string[] {
  return names.map(
    (name) =>
      `the secret ${name} returns to an old value; to apply the current one, run agent service restart ${service}`,
  );
}

/** A copy, or `version` itself if it has no old value. */
export function withCurrentSecrets(version: Version, current: CurrentSecrets, cluster: Cluster): Version {
  if (oldSecretsOf(version, undefined, current).length === 0) return version;
  const pins = Object.entries(version.secretVersions).map(([name, pin]) => [name, current.get(name) ?? pin]);
  return {
    ...copyOfVersion(version, `version ${version.version} with the current secrets`, cluster),
    secretVersions: Object.fromEntries(pins),
  };
}

/** Throws if the rollback would only restart the replicas. */
export function assertDiffers(earlier: Version, copy: Version, running: Version | undefined): void {
  const contentOf = ({ spec, secretVersions, image, builds }: Version): string =>
    JSON.stringify([{ ...spec, replicas: 0 }, secretVersions, image?.digest, builds]);
  if (copy !== earlier && running && contentOf(copy) === contentOf(running))
    throw conflict(
      `version ${earlier.version} of ${earlier.spec.name} differs from the deployed one only in its secrets; name an earlier version from agent service history ${earlier.spec.name}, or pass --old-secrets`,
    );
}

/** For the draft of a project's rollback. */
export function draftWithSecrets(
  draft: Draft,
  current: CurrentSecrets,
  keeps: boolean,
  cluster: Cluster,
): Draft {
  const { before, version, action, diff, warnings } = draft;
  if (action !== "update" && action !== "create") return draft;
  if (!keeps) {
    const old = oldSecretsOf(version, before && cluster.catalog.goalVersion(before), current);
    return { ...draft, warnings: [...warnings, ...oldSecretWarnings(old, version.spec.name)] };
  }
  return {
    ...draft,
    version: withCurrentSecrets(version, current, cluster),
    diff: diff.filter((line) => !line.startsWith("+ secret: ")),
  };
}

/** A finished job gets no new version when a secret changes, because a rollout would run it. It gets one before its next run. */
export function decideJobSecrets(state: ServiceState, current: CurrentSecrets, cluster: Cluster): Edit[] {
  const { stable, target, rollout, removing } = state;
  const deployed = cluster.catalog.version(state.name, stable?.version);
  if (deployed?.spec.mode !== "job" || removing || isInProgress(rollout.phase) || rollout.phase === "paused")
    return [];
  const version = withCurrentSecrets(deployed, current, cluster);
  if (version === deployed) return [];
  const moved = { ...stable!, version: version.version };
  const next = { ...state, stable: moved, target: target.version === deployed.version ? moved : target };
  return [
    {
      ...withNewVersion(state, next, version, cluster),
      event: `version ${version.version} created: ${version.cause}`,
    },
  ];
}
