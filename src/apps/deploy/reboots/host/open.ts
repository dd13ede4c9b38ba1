/** Connects a host's side of a reboot to systemd. It is loaded when the host's turn comes. */
import { messageOf } from "../../../../base/errors.ts";
import { hex } from "../../../../base/ids.ts";
import { serversOf } from "../../../../cluster/trust/security.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { lossObstacle, quorumText } from "../../../../store/server/core/quorum.ts";
import type { RebootContext } from "../context.ts";
import { OwnReboot, type OwnRebootModules } from "../shell/own-reboot.ts";
import { packageWork } from "./package-work.ts";

export function openOwnReboot(context: RebootContext, turn: OwnRebootModules["turn"]): OwnReboot {
  const { config, server, units, scope, clock, logger } = context;
  const commands = new Commands();
  return new OwnReboot({
    turn,
    localObstacle: () => packageWork(commands),
    async quorumObstacle() {
      const obstacle = server && lossObstacle(await serversOf(context), hex(server.identity.memberId));
      return obstacle ? quorumText(config.name, obstacle) : undefined;
    },
    async reboot() {
      const { status, errors } = await commands
        .run("systemctl", ["reboot"])
        .catch((error: unknown) => ({ status: null, errors: messageOf(error) }));
      return status === 0 ? undefined : `systemctl reboot failed: ${errors.trim().split("\n")[0]}`;
    },
    report: (rebootWaitsFor) => units.describe({ rebootWaitsFor }),
    setLeaving(isLeaving) {
      if (server) server.survey.isLeaving = isLeaving;
    },
    signal: scope.signal,
    clock,
    logger,
  });
}
