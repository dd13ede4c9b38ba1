/** The CNI plugin as a part of the agent: its socket, the thread that attaches containers, and the firewall's table for them. */
import { dirname } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { Scope } from "../../../base/scope.ts";
import { Commands } from "../../../host/command/commands.ts";
import { natTable } from "../../core/cni/nat.ts";
import { type CniReply, problemOf } from "../../core/cni/reply.ts";
import { openLibc } from "../../host/netlink/libc.ts";
import { CallSocket, type CniRequest } from "../../host/netns/call-socket.ts";
import { ContainerNat } from "../../host/netns/container-nat.ts";
import { onTableChange } from "../../host/netns/table-news.ts";
import { NetworkThread } from "../../host/netns/thread.ts";
import { Nft } from "../../host/nft/nft.ts";
import { keepConnections } from "../keep-connections.ts";
import { OverlayAttacher } from "./attacher.ts";
import { Delegation } from "./delegation.ts";
import { CniPlugin } from "./plugin.ts";

/** Containers come in bursts, when a host starts: at 20 ms each this is what a runtime's patience allows. */
const jobsPendingMax = 1_000;
/** The thread takes about 12 MiB. This keeps it from one replica of a rollout to the next. */
const idleMs = 15_000;

export interface CniOptions {
  /** Path of the unix socket; null: there is to be none. */
  readonly socket: string | null;
  readonly subnetFile: string;
}

export interface CniModules {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called once; with null if the plugin is not served. */
  readonly opened?: (attacher: OverlayAttacher | null) => void;
}

/** Serves the plugin until the returned function is called. Never rejects: the rest of the agent does not need it. */
export async function openCni(
  { socket, subnetFile }: CniOptions,
  { clock, logger, opened }: CniModules,
): Promise<() => Promise<void>> {
  // Only root can attach containers; the overlay's own message says so already.
  if (socket === null || process.geteuid?.() !== 0) {
    opened?.(null);
    return async () => {};
  }
  const scope = new Scope();
  const log = logger.child({ module: "cni" });
  const commands = new Commands();
  const nat = new ContainerNat(natDirectory(socket), { nft: new Nft({ commands }) });
  const jobs = new NetworkThread({ jobsPendingMax, idleMs }, { clock });
  const plugin = new CniPlugin({ subnetFile }, { jobs, nat, delegation: new Delegation({ commands }) });
  scope.defer(() => jobs.close());
  try {
    const calls = await CallSocket.open(socket, async (request) => {
      const reply = await plugin.answer(request);
      logCall(log, request, reply);
      return reply;
    });
    scope.defer(() => calls.close());
    const mend = async (): Promise<void> => {
      try {
        if (await nat.restore()) log.info({ change: natTable.name }, "updated container firewall rules");
      } catch (error) {
        log.warn(
          { problem: messageOf(error) },
          "failed to restore container NAT rules; published ports may be unreachable",
        );
      }
    };
    const libc = await openLibc();
    scope.defer(keepConnections({ libc, clock, logger: log }));
    const watch = onTableChange([natTable.name], () => void mend(), { libc, clock });
    scope.defer(() => watch.close());
    await mend();
    // The attachment reports a thread that does not start.
    const prepare = (): void => void jobs.run({ type: "ping" }).catch(() => {});
    opened?.(new OverlayAttacher({ subnetFile }, { plugin, prepare }));
  } catch (error) {
    opened?.(null);
    log.warn({ path: socket, problem: messageOf(error) }, "failed to start CNI server");
  }
  return () => scope.close();
}

/** Runtimes log refusals, too, but not always where an operator looks first. */
function logCall(logger: Logger, { environment }: CniRequest, { exitCode, output }: CniReply): void {
  const fields = { command: environment.CNI_COMMAND, container: environment.CNI_CONTAINERID };
  if (exitCode === 0) logger.debug(fields, "CNI request succeeded");
  else logger.warn({ ...fields, problem: problemOf(output) }, "CNI request failed");
}

/** Beside the socket, in a directory that is empty after a reboot. */
export function natDirectory(socket: string): string {
  return `${dirname(socket)}/cni-nat`;
}
