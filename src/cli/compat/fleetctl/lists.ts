/** `list-machines`, `list-units`, `list-unit-files`: the columns that fleetctl's users and scripts know (fleet.md 2.4). */
import { printable } from "../../../base/printable.ts";
import { hashOfUnitText, serializeUnitFile } from "../../../units/core/unit-file.ts";
import type { Arguments, Handler } from "../../command.ts";
import { failure } from "../../errors.ts";
import type { FleetApi, FleetMachine, FleetUnit, FleetUnitState } from "../../fleet-api.ts";
import { isGlobal } from "../../fleet-api.ts";
import { connectFleet } from "../../fleet-connect.ts";
import { metadataText } from "../../machine/list.ts";
import { Machines, placeText } from "../../unit/place.ts";
import { tabbed } from "./tabbed.ts";

/** What a cell may need beside its row. */
interface Context {
  readonly full: boolean;
  readonly machines: readonly FleetMachine[];
}

type Columns<Row> = Readonly<Record<string, (row: Row, context: Context) => string | undefined>>;

const machineColumns: Columns<FleetMachine> = {
  machine: ({ id }, { full }) => placeText(id, [], full),
  ip: ({ primaryIP }) => primaryIP,
  metadata: ({ metadata }) => metadataText(metadata ?? {}),
};

const place = (id: string | undefined, { machines, full }: Context): string | undefined =>
  id && placeText(id, machines, full);
const hash = (text: string | undefined, { full }: Context): string | undefined =>
  full ? text : text?.slice(0, 7);

const stateColumns: Columns<FleetUnitState> = {
  unit: ({ name }) => name,
  load: ({ systemdLoadState }) => systemdLoadState,
  active: ({ systemdActiveState }) => systemdActiveState,
  sub: ({ systemdSubState }) => systemdSubState,
  machine: ({ machineID }, context) => place(machineID, context),
  hash: (state, context) => hash(state.hash, context),
};

const target = (unit: FleetUnit, context: Context): string | undefined =>
  isGlobal(unit) ? "global" : place(unit.machineID, context);

const unitColumns: Columns<FleetUnit> = {
  unit: ({ name }) => name,
  hash: ({ options = [] }, context) => hash(hashOfUnitText(serializeUnitFile(options)), context),
  dstate: ({ desiredState }) => desiredState,
  state: (unit) => (isGlobal(unit) ? undefined : unit.currentState),
  target,
  tmachine: target,
  global: (unit) => String(isGlobal(unit)),
  desc: ({ options = [] }) =>
    options.find(({ section, name }) => section === "Unit" && name === "Description")?.value,
};

function list<Row>(columns: Columns<Row>, read: (fleet: FleetApi) => Promise<readonly Row[]>): Handler {
  return async (given, terminal) => {
    const fields = fieldsOf(given, columns);
    const fleet = await connectFleet(given, terminal);
    const rows = await read(fleet);
    const context = { full: given.flag("full"), machines: await new Machines(fleet, "fleetctl").list() };
    const lines = rows.map((row) => fields.map((field) => printable(columns[field]!(row, context) || "-")));
    const legend = given.flag("no-legend") ? [] : [fields.map((field) => field.toUpperCase())];
    terminal.out(tabbed([...legend, ...lines]));
    return 0;
  };
}

function fieldsOf(given: Arguments, columns: object): string[] {
  const fields = given.text("fields").split(",");
  const unknown = fields.find((field) => !Object.hasOwn(columns, field));
  if (unknown !== undefined) throw failure(`Invalid key in output format: ${JSON.stringify(unknown)}`);
  return fields;
}

export const listMachines: Handler = list(machineColumns, (fleet) => fleet.machines());
export const listUnits: Handler = list(stateColumns, (fleet) => fleet.states());
export const listUnitFiles: Handler = list(unitColumns, (fleet) => fleet.units());
