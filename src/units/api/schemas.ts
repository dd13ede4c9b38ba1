/** The schemas of units, machines and their states. */
import {
  choice,
  dictionary,
  flag,
  integer,
  list,
  machineId,
  nullable,
  object,
  optional,
  text,
  view,
} from "../../host/routes/schema/schema.ts";
import type { UnitExplanation } from "../core/explain.ts";
import type { UnitOption } from "../core/unit-file.ts";

export const unitName = text("hello.service");
export const state = choice("launched", "loaded", "inactive");

const unitOption = view<UnitOption>("UnitOption", {
  section: text("Service"),
  name: text("ExecStart"),
  value: text("/bin/sleep infinity"),
});

export const explanation = view<UnitExplanation>("UnitExplanation", {
  unit: unitName,
  desiredState: state,
  global: flag(false),
  lost: choice("run", "stop", "wait"),
  machineId: nullable(machineId),
  reason: text("least loaded machine"),
  machines: list(
    object({
      id: machineId,
      name: text("h1"),
      units: integer(3),
      obstacle: nullable(text("draining", "Why the machine cannot run the unit")),
    }),
  ),
});

export const options = optional(list(unitOption));
export const unit = object(
  {
    name: unitName,
    options,
    desiredState: state,
    currentState: optional(state),
    machineID: optional(machineId),
  },
  "FleetUnit",
);
export const machine = object(
  { id: machineId, primaryIP: optional(text("192.0.2.1")), metadata: optional(dictionary(text("eu-west"))) },
  "FleetMachine",
);
export const unitState = object(
  {
    name: optional(unitName),
    hash: optional(text("0d1c4e6e0f4a2d7c8b9a5f3e1d2c3b4a5f6e7d8c")),
    machineID: optional(machineId),
    systemdLoadState: optional(text("loaded")),
    systemdActiveState: optional(text("active")),
    systemdSubState: optional(text("running")),
    restarts: optional(integer(1)),
    exitStatus: optional(integer(0)),
  },
  "FleetUnitState",
);
