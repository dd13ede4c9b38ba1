/** `agent unit import`: the units of another cluster, read by fleet's API, with what is wanted of them. */
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure } from "../errors.ts";
import { FleetApi } from "../fleet-api.ts";
import { showEach } from "./each.ts";
import { sameUnit } from "./unit-source.ts";

/** Units of the same name are never replaced. What was taken over goes on running there until somebody stops it there. */
export const handleImport: Handler = async (given, terminal) => {
  const here = new FleetApi(await connect(given, terminal));
  // A password of this cluster is not for the other one to see.
  const other = given.with({ endpoint: given.text("from"), user: given.maybe("from-user") });
  const there = new FleetApi(await connect(other, terminal));
  const known = new Map((await here.units()).map((unit) => [unit.name, unit]));
  const units = await there.units();
  const names = units.map(({ name }) => name);
  return showEach(names, { given, terminal, isSerial: true }, async (name, index) => {
    terminal.progress?.(`Importing unit ${index + 1} of ${units.length}`);
    const unit = units[index]!;
    const { options = [] } = unit;
    const own = known.get(name);
    if (own && sameUnit(own.options ?? [], options))
      return { text: `${name} already exists`, json: { name, desired: own.desiredState, imported: false } };
    if (own)
      throw failure(`${name} already exists with different content; destroy it in one of the clusters first`);
    const desiredState = given.flag("inactive") ? "inactive" : unit.desiredState;
    await here.put(name, { options, desiredState });
    return { text: `${name} ${desiredState}`, json: { name, desired: desiredState, imported: true } };
  });
};
