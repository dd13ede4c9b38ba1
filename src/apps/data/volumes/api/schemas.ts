/** The schemas of the types in core/views.ts. */

import {
  choice,
  flag,
  integer,
  list,
  machineId,
  nullable,
  object,
  optional,
  text,
  time,
  view,
} from "../../../../host/routes/schema/schema.ts";
import { host } from "../../../rollout/controller/api/schemas.ts";
import { operationId } from "../../../rollout/operations/api/schemas.ts";
import { standbyStates } from "../../../spec/model/volumes.ts";
import type * as views from "../core/views.ts";

export const id = text("db/data");
const services = list(text("db"));
const sizeBytes = nullable(integer(2 ** 30, "Space on disk when it was last measured"));
const taskId = integer(1_790_000_000_000);

export const volume = view<views.VolumeView>("Volume", {
  id,
  name: text("data"),
  type: choice("named", "host-path"),
  sharing: optional(choice("per-replica", "shared")),
  slot: integer(1, "The slot that mounts this directory of a per-replica volume"),
  services,
  host,
  machineId,
  path: text("/var/lib/argosy-volumes/db/data"),
  state: choice("in use", "unused", "busy", "unavailable"),
  sizeBytes,
  lastBackupAt: nullable(time),
  problems: list(text("its host h2 is down")),
  copies: list(
    view<views.CopyView>("VolumeCopy", {
      id: integer(1),
      host,
      keptAt: time,
      cause: text("move"),
      sizeBytes,
    }),
    "Replaced data, which is kept until it is removed",
  ),
  task: nullable(
    view<views.TaskView>("VolumeTask", {
      id: taskId,
      kind: choice("move", "import", "export", "restore", "reset", "remove", "failover", "remount"),
      phase: choice("done", "copying", "stopping", "finishing", "failed"),
      host,
      startedAt: time,
      bytes: nullable(integer(2 ** 20)),
      problem: nullable(text("h2 has no space left")),
    }),
  ),
  standby: optional(
    view<views.StandbyView>("VolumeStandby", {
      host: nullable(host),
      state: choice(...standbyStates),
      ageMs: nullable(integer(3000, "The time since the standby had every write")),
      failover: choice("automatic", "manual"),
      sizeBytes: integer(20 * 2 ** 30, "Of the project's pool"),
      freeBytes: nullable(integer(2 ** 30)),
      snapshots: list(time, "Oldest first"),
      lastFailover: nullable(
        object({
          time,
          from: host,
          to: host,
          lostSince: time,
          lostUntil: optional(nullable(time)),
          started: optional(choice("none", "some")),
          generation: optional(taskId),
          hasAnsweredWrites: optional(choice(true)),
          undoneTasks: optional(list(taskId, "The tasks whose data the promoted copy did not have yet")),
        }),
      ),
    }),
  ),
});

export const taskStart = view<views.TaskStart>("VolumeTaskStart", {
  operation: optional(operationId),
  task: nullable(taskId),
  volumes: list(id),
  services,
  host,
  warnings: optional(list(text("make sure that h2 is off"))),
});

export const restorePoints = object({
  volume: id,
  points: list(
    view<views.RestorePoint>("RestorePoint", {
      kind: choice("snapshot", "kept copy"),
      time,
      host,
      copy: optional(integer(1)),
      sizeBytes,
      ownBytes: nullable(integer(2 ** 20, "The part that nothing else shares")),
    }),
    "Oldest first",
  ),
  exact: optional(flag(true, "The leader accepts `exact` with the time of a point")),
});
