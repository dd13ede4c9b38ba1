/** What the status of a host asks the leader. */
import { type CommandRequest, commandsOn } from "../../../../host/routes/core/leader-command.ts";
import type { Reboots } from "../shell/reboots.ts";

const command = commandsOn<Reboots>();

export const rebootCommands = {
  drains: command("drains", {
    effect: "read",
    onLeader: (_request: CommandRequest<null>, reboots) => reboots.drains(),
  }),
};
