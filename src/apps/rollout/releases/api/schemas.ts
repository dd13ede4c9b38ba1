/** The schemas of releases in the HTTP API. */
import {
  choice,
  either,
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  text,
  time,
  view,
} from "../../../../host/routes/schema/schema.ts";
import { type PlanItem, planKinds } from "../core/plan.ts";
import type { BuildOrigin, ReleasedService } from "../core/release.ts";
import { type LiveRelease, type ReleaseTarget, type ReleaseView, releaseStates } from "../core/views.ts";

const service = text("web.shop");
const number = integer(14, "The number of the release");
const commit = optional(
  object({ id: text("3f2a9c1".padEnd(40, "0")), subject: text("Add invoices"), isDirty: flag(false) }),
);
const build = optional(view<BuildOrigin>("BuildOrigin", { project: text("staging"), number, commit }));
const origin = { commit, message: optional(text("Spring sale")), build };

export const plan = list(
  view<PlanItem>("PlanItem", {
    kind: choice(...planKinds),
    service: nullable(service),
    text: text("LOG_LEVEL changed"),
    isLoss: optional(choice(true)),
  }),
  "What changes. `isLoss` marks what takes something away.",
);

export const releaseTarget = view<ReleaseTarget>("ReleaseTarget", {
  project: text("shop"),
  number,
  ...origin,
});

export const liveRelease = view<LiveRelease>("LiveRelease", {
  number,
  time,
  ...origin,
  changed: list(service, "Those that were since removed or rolled back on their own"),
});

const releasedService = view<ReleasedService>("ReleasedService", {
  name: service,
  version: integer(3),
  createdAt: time,
  replicas: either(integer(2), choice("all")),
  runsOnce: optional(choice(true)),
  image: optional(text("localhost/shop-web:latest")),
  digest: optional(text(`sha256:${"0".repeat(64)}`)),
  builtBy: build,
});

export const releaseList = {
  releases: list(
    view<ReleaseView>("Release", {
      number,
      time,
      cause: text("deploy"),
      user: optional(text("alice")),
      ...origin,
      operation: optional(integer(12)),
      state: choice(...releaseStates),
      reason: optional(text("migrate.shop: exited with status 1")),
      inputs: optional(list(text("production.env"), "The Compose files and env files")),
      services: list(releasedService),
      plan,
    }),
    "Newest first",
  ),
  lastFailed: flag(false, "The newest has failed, so a rollback without `to` changes nothing"),
};
