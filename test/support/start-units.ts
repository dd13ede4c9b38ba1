/** The units module, constructed and started in one step. */
import { UnitsModule, type UnitsModules, type UnitsOptions } from "../../src/units/shell/units.ts";

/** Starts the module. Rejects if the driver cannot say what runs on this host; then everything is closed again. */
export async function startUnits(options: UnitsOptions, modules: UnitsModules): Promise<UnitsModule> {
  const units = new UnitsModule(options, modules);
  try {
    await units.start();
    return units;
  } catch (error) {
    await units.close();
    throw error;
  }
}
