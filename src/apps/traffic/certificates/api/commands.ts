/** The leader's part of the list of certificates. */
import { type CommandRequest, commandsOn } from "../../../../host/routes/core/leader-command.ts";
import type { CertificateOperations } from "../shell/operations.ts";

const command = commandsOn<CertificateOperations>();

export const certificateCommands = {
  list: command("list", {
    effect: "read",
    onLeader: (_request: CommandRequest<null>, certificates) => certificates.list(),
  }),
};
