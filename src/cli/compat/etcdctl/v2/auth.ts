/** `auth enable`, `auth disable`. */
import type { Handler } from "../command.ts";
import { switchAuth } from "./auth-api.ts";
import { connect } from "./connect.ts";
import { admin, noWords } from "./plain-command.ts";

const turn = (on: boolean): Handler =>
  admin(async (call) => {
    noWords(call);
    await switchAuth(await connect(call), on);
    call.terminal.out(`Authentication ${on ? "Enabled" : "Disabled"}\n`);
  });

export const handleEnable: Handler = turn(true);
export const handleDisable: Handler = turn(false);
