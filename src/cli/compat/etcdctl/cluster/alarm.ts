/** `etcdctl alarm list | disarm`. */
import { AlarmAction, type AlarmMember, AlarmType } from "../../../../store/state/wire/admin-messages.ts";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { send, withServers } from "../servers.ts";

const all = { action: AlarmAction.GET, memberID: 0n, alarm: AlarmType.NONE };

export const handleAlarmList: Handler = async (call) => {
  if (call.given.words.length > 0) throw badArguments("alarm list command accepts no arguments");
  await show(call, "alarms", await send(call, "Alarm", all));
};

export const handleAlarmDisarm: Handler = async (call) => {
  if (call.given.words.length > 0) throw badArguments("alarm disarm command accepts no arguments");
  const disarmed = await withServers(call, async ({ kv, options }) => {
    const alarms: AlarmMember[] = [];
    for (const { memberID, alarm } of (await kv.call("Alarm", all, options)).alarms) {
      const request = { action: AlarmAction.DEACTIVATE, memberID, alarm };
      alarms.push(...(await kv.call("Alarm", request, options)).alarms);
    }
    return alarms;
  });
  // Several answers in one: no single header fits.
  await show(call, "alarms", { header: undefined, alarms: disarmed });
};
