/** The commands on services that other subsystems send to the leader. */

import { deployers } from "../../../../host/routes/core/access.ts";
import { type CommandRequest, commandsOn } from "../../../../host/routes/core/leader-command.ts";
import type { OneOffRequest } from "../../../rollout/controller/core/jobs/one-off.ts";
import type { ImagePin } from "../../../spec/model/image.ts";
import type { Operations } from "../shell/operations.ts";

interface ImageChange {
  readonly service: string;
  readonly version: number;
  readonly pin: ImagePin;
}

const command = commandsOn<Operations>();

export const serviceCommands = {
  removalProblem: command("removalProblem", {
    effect: "read",
    onLeader: ({ body }: CommandRequest<{ host: string; machine: string }>, services) =>
      services.removalProblem(body.host, body.machine),
  }),
  usersOfSecret: command("usersOfSecret", {
    effect: "read",
    onLeader: ({ body }: CommandRequest<{ secret: string }>, services) => services.usersOfSecret(body.secret),
  }),
  checkSecret: command("checkSecret", {
    roles: deployers,
    effect: "read",
    onLeader: ({ body }: CommandRequest<{ secret: string }>, services) => services.checkSecret(body.secret),
  }),
  rollSecret: command("rollSecret", {
    onLeader: ({ body }: CommandRequest<{ secret: string }>, services) => services.rollSecret(body.secret),
  }),
  startOneOff: command("startOneOff", {
    roles: deployers,
    onLeader: ({ body }: CommandRequest<OneOffRequest & { service: string }>, services) =>
      services.startOneOff(body.service, body),
  }),
  stopOneOff: command("stopOneOff", {
    onLeader: ({ body }: CommandRequest<{ unit: string }>, services) => services.stopOneOff(body.unit),
  }),
  updateImage: command("updateImage", {
    onLeader: ({ body }: CommandRequest<ImageChange>, services) =>
      services.updateImage(body.service, body.version, body.pin),
  }),
  pinImage: command("pinImage", {
    onLeader: ({ body }: CommandRequest<ImageChange>, services) =>
      services.pinImage(body.service, body.version, body.pin),
  }),
};
