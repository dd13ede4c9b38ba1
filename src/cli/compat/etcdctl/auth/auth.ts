/** `etcdctl auth enable | disable | status`. */
import { KvError } from "../../../../store/state/errors.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { type Servers, send, withServers } from "../servers.ts";

export const handleEnable: Handler = async (call) => {
  refuseWords(call, "enable");
  await withServers(call, enable, { patient: true });
  call.terminal.out("Authentication Enabled\n");
};

export const handleDisable: Handler = async (call) => {
  refuseWords(call, "disable");
  await send(call, "AuthDisable", {}, { patient: true });
  call.terminal.out("Authentication Disabled\n");
};

export const handleStatus: Handler = async (call) => {
  refuseWords(call, "status");
  await show(call, "authStatus", await send(call, "AuthStatus", {}));
};

/** A user root who has not got the role of that name gets it on the way: nobody could turn auth off again without. */
async function enable({ kv, options }: Servers): Promise<void> {
  try {
    await kv.call("AuthEnable", {}, options);
  } catch (error) {
    if (!isCode(error, "auth.root-role-missing")) throw error;
    await kv.call("RoleAdd", { name: "root" }, options).catch((refusal: unknown) => {
      if (!isCode(refusal, "auth.role-exists")) throw refusal;
    });
    await kv.call("UserGrantRole", { user: "root", role: "root" }, options);
    await kv.call("AuthEnable", {}, options);
  }
}

function isCode(error: unknown, code: KvError["code"]): boolean {
  return error instanceof KvError && error.code === code;
}

function refuseWords({ given }: Call, command: string): void {
  if (given.words.length > 0) throw badArguments(`auth ${command} command does not accept any arguments`);
}
