/** `etcdctl downgrade validate | enable | cancel`. */
import { DowngradeAction } from "../../../../store/state/wire/admin-messages.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { send } from "../servers.ts";

export const handleValidate: Handler = (call) => ask(call, "validate", targetOf(call));
export const handleEnable: Handler = (call) => ask(call, "enable", targetOf(call));
export const handleCancel: Handler = (call) => ask(call, "cancel", "");

function targetOf({ given }: Call): string {
  const [version, ...more] = given.words;
  if (version === undefined) throw badArguments("TARGET_VERSION not provided");
  if (more.length > 0) throw badArguments("too many arguments");
  if (version === "") throw badArguments("target version not provided");
  return version;
}

async function ask(call: Call, verb: "validate" | "enable" | "cancel", version: string): Promise<void> {
  const action = {
    validate: DowngradeAction.VALIDATE,
    enable: DowngradeAction.ENABLE,
    cancel: DowngradeAction.CANCEL,
  }[verb];
  const answer = await send(call, "Downgrade", { action, version });
  const text = `Downgrade ${verb} success, cluster version ${answer.version}`;
  await show(call, "downgrade", { ...answer, text });
}
