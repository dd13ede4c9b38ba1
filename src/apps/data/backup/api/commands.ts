/** What a server asks the leader when it has read a damaged backup. */
import { type CommandRequest, commandsOn } from "../../../../host/routes/core/leader-command.ts";
import type { BackupOperations } from "../shell/operations.ts";

const command = commandsOn<BackupOperations>();

export const backupCommands = {
  verifyAll: command("verifyAll", {
    onLeader: (_request: CommandRequest<null>, backups) => backups.verify(true),
  }),
};
