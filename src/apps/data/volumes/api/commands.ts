/** What the removal of a host asks the leader. */
import { type CommandRequest, commandsOn } from "../../../../host/routes/core/leader-command.ts";
import type { VolumeOperations } from "../shell/operations.ts";

const command = commandsOn<VolumeOperations>();

export const volumeCommands = {
  handOver: command("handOver", {
    effect: "idempotent",
    onLeader: ({ body }: CommandRequest<{ host: string }>, volumes) => volumes.handOver(body.host),
  }),
};
