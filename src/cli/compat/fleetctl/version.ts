/** `fleetctl version`. */
import { fleetVersion } from "../../../units/api/version.ts";
import type { Handler } from "../../command.ts";

export const handleVersion: Handler = async (_given, terminal) => {
  terminal.out(`fleetctl version ${fleetVersion}\n`);
  return 0;
};
