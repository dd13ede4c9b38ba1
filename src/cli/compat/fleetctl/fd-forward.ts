/**
 * `fleetctl fd-forward SOCKET`: what another host's `fleetctl --tunnel` runs here by ssh to reach a unix socket (fleet.md 2.6). Ends when either
 * side has ended.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { messageOf } from "../../../base/errors.ts";
import type { Handler } from "../../command.ts";
import { failure } from "../../errors.ts";

export const handleFdForward: Handler = async (given, terminal) => {
  const path = given.text("socket");
  const socket = connect({ path, allowHalfOpen: true });
  try {
    await once(socket, "connect");
    process.stdin.pipe(socket);
    for await (const chunk of socket) {
      terminal.write(chunk);
      await terminal.flushed();
    }
    return 0;
  } catch (error) {
    throw failure(`${path}: ${messageOf(error)}`);
  } finally {
    socket.destroy();
  }
};
