/** The problems, as the status and other subsystems ask the leader for them. */
import { type CommandRequest, commandsOn } from "../../../../host/routes/core/leader-command.ts";
import type { AlertOperations } from "../shell/operations.ts";

const command = commandsOn<AlertOperations>();

export const alertCommands = {
  problems: command("problems", {
    effect: "read",
    onLeader: (_request: CommandRequest<null>, alerts) => alerts.problems(),
  }),
  overview: command("overview", {
    effect: "read",
    onLeader: (_request: CommandRequest<null>, alerts) => alerts.overview(),
  }),
};
