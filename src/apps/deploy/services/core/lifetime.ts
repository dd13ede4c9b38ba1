/** The lifetime of a project: `agent deploy --lifetime`. */
import { shortDurationText } from "../../../../base/duration.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { type Lifetime, storedProject } from "../../../rollout/controller/core/projects/project-record.ts";
import { projectsIn } from "../../../rollout/controller/core/projects/remains.ts";
import type { Application } from "../../../spec/model/application.ts";
import { forbidden } from "../../../spec/model/grant.ts";
import { assertUnprotected } from "./confinement.ts";

interface Caller extends Pick<Lifetime, "user" | "grant"> {
  readonly storeId?: string | undefined;
}

const lifetimeMsMin = 60_000;
const clockErrorMsMax = 3_600_000;

/**
 * False if the lifetime has to start again, because the store was restored, or its end is far from where a working clock and a running
 * cluster would have it.
 */
export function isReliable(
  { storeId, ms, endsAt }: Lifetime,
  presentStoreId: string,
  wallMs: number,
): boolean {
  const leftMs = endsAt - wallMs;
  return storeId === presentStoreId && leftMs > -clockErrorMsMax && leftMs < ms + clockErrorMsMax;
}

/** A deploy that names no lifetime starts the present one again. Throws ServiceError. */
export function lifetimeAfterDeploy(
  project: string,
  { lifetimeMs: ms, explicit, confirm }: Application,
  { user, grant, storeId = "" }: Caller,
  { catalog, wallMs }: Cluster,
): Lifetime | undefined {
  const exists = projectsIn(catalog).has(project);
  const present = exists ? storedProject(project, catalog).lifetime : undefined;
  if (ms === undefined) return present && { ...present, endsAt: wallMs + present.ms, storeId };
  if ((ms > 0 || present) && grant && !grant.deleteData)
    throw forbidden("--lifetime needs credentials that were created with --delete-data");
  if (ms === 0) return undefined;
  if (ms < lifetimeMsMin) throw new ServiceError("services.invalid", "a lifetime must be at least 1m");
  if (!explicit || project === defaultProject)
    throw new ServiceError(
      "services.invalid",
      "a lifetime deletes the project's data, so name the project with -p",
    );
  for (const name of grant ? catalog.inProject(project) : []) assertUnprotected(name, catalog);
  if (exists && !present && confirm !== project)
    throw conflict(
      `${project} already exists, and a lifetime would delete it with its volumes and secrets; to give it one, add --confirm ${project}`,
    );
  return { ms, endsAt: wallMs + ms, storeId, user, grant };
}

export function lifetimeNote(project: string, { ms, endsAt }: Lifetime): string {
  const time = `${new Date(endsAt).toISOString().slice(0, 19)}Z`;
  const length = ms % 86_400_000 === 0 ? `${ms / 86_400_000}d` : shortDurationText(ms);
  return `${project} gets a lifetime of ${length}: unless it is deployed again, it is deleted with its data at ${time}; --lifetime 0 keeps it`;
}
