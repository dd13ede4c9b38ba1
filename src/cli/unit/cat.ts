/** `agent unit cat`: the canonical text (fleet.md 3.3), nothing added. */

import { serializeUnitFile } from "../../units/core/unit-file.ts";
import type { Handler } from "../command.ts";
import { failure } from "../errors.ts";
import { connectFleet } from "../fleet-connect.ts";
import { show, wantsJson } from "../output.ts";
import { unitWord } from "./unit-name.ts";

export const handleCat: Handler = async (given, terminal) => {
  const { name } = unitWord(given.text("unit"));
  const unit = await (await connectFleet(given, terminal)).unit(name);
  if (!unit) throw failure(`unit ${name} not found`);
  const { options = [] } = unit;
  const text = serializeUnitFile(options);
  if (wantsJson(given)) return show(given, terminal, { name, options, text }, () => "");
  terminal.document(text);
  return 0;
};
