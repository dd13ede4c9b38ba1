/** `agent unit default-lost`: the `Lost=` of units that name none, one for the whole cluster. */

import { utf8 } from "../../base/bytes.ts";
import { registryKeys } from "../../units/core/registry.ts";
import { lostModeDefault, lostModeOf } from "../../units/core/state.ts";
import type { Handler } from "../command.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";
import { withRemote } from "../remote.ts";

export const handleDefaultLost: Handler = async (given, terminal) => {
  const word = given.maybe("mode");
  const mode = word === undefined ? undefined : lostModeOf(word);
  if (word !== undefined && !mode) throw usageError(`default-lost: "${word}" is not one of run, stop, wait`);
  const key = utf8.encode(registryKeys.defaultLost());
  await withRemote(given, terminal, async (remote, options) => {
    if (mode) await remote.put({ key, value: utf8.encode(mode) }, options);
    const { kvs } = await remote.range({ key }, options);
    const current = kvs[0] ? utf8.decode(kvs[0].value) : lostModeDefault;
    show(given, terminal, { mode: current }, () => `${current}\n`);
  });
  return 0;
};
