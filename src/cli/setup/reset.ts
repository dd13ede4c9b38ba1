/** `agent reset`. */
import { existsSync } from "node:fs";
import { defaultAdminSocket } from "../../agent/config/admin-socket.ts";
import type { Handler } from "../command.ts";
import { ownVolumes } from "../machine/volumes.ts";
import { forSteps, show } from "../output.ts";
import { localClient, setupPorts } from "./host.ts";
import { resetHost } from "./procedures/reset.ts";

export const handleReset: Handler = async (given, terminal) => {
  const steps = forSteps(given, terminal);
  const socket = terminal.environment.AGENT_ADMIN_SOCKET || defaultAdminSocket;
  const volumes = await ownVolumes(localClient(socket));
  const { dataDir, changed } = await resetHost(
    {
      dataDir: given.text("data-dir"),
      isForced: given.flag("force"),
      leavesData: given.flag("leave-data"),
      socket,
    },
    { ...setupPorts(steps, socket), report: (line) => steps.out(`${line}\n`) },
  );
  return show(given, terminal, { dataDir, changed }, () => {
    if (!changed) return `${dataDir} is not part of a cluster. Nothing was changed.\n`;
    const deleted = existsSync(dataDir) ? `the agent's files in ${dataDir}; other files remain` : dataDir;
    return `Deleted ${deleted}\n${volumes.text}`;
  });
};
