/** `agent machine eviction`. */
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";

export const handleEviction: Handler = async (given, terminal) => {
  const state = given.maybe("state");
  if (state !== undefined && state !== "on" && state !== "off")
    throw usageError(`invalid state "${state}": use on or off`);
  const client = await connect(given, terminal);
  const settings = await (state === undefined
    ? client.call("GET /argosy/v1/eviction")
    : client.call("PUT /argosy/v1/eviction", { body: { enabled: state === "on" } }));
  return show(given, terminal, settings, () =>
    settings.enabled
      ? "Eviction is on: work moves away from faulty hosts\n"
      : "Eviction is off: faulty hosts are only reported\n",
  );
};
