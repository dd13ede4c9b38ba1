/**
 * A raft member, opened on this machine: who it is, its data directory, its log and level; the rest is put together in
 * store/server/compose-server.ts.
 */

import { openPeerTls } from "../peer/open-tls.ts";
import { PeerTransport } from "../peer/transport.ts";
import { openDataDirectory } from "../storage/data-dir/data-directory.ts";
import { forcedFile } from "../storage/data-dir/forced-file.ts";
import { placeLog } from "../storage/data-dir/log-place.ts";
import { prepareAuth } from "./auth/open.ts";
import { composeServer } from "./compose-server.ts";
import { openStorage } from "./disk/server-storage.ts";
import { identifySelf } from "./membership/identify.ts";
import { warnOfMismatch } from "./membership/later-start.ts";
import type { PeerNetwork, PeerNetworkHandlers } from "./server-parts.ts";
import type { Server, ServerModules, ServerOptions } from "./server-types.ts";

/** Throws AgentError; the scope closes what was opened by then. */
export async function openServer(options: ServerOptions, modules: ServerModules): Promise<Server> {
  const { scope, clock } = modules;
  const identity = await identifySelf(options, modules);
  const authBase = await prepareAuth(options.auth, modules);
  const log = options.walDir === undefined ? null : await placeLog(options.dataDir, options.walDir);
  if (log?.isElsewhere)
    modules.logger.warn(
      { path: options.walDir },
      "ignoring --wal-dir: the write-ahead log already exists in another location",
    );
  const data = await openDataDirectory(options.dataDir, {
    ...identity,
    name: options.name,
    start: identity,
  });
  scope.defer(() => data.close());
  await log?.link();
  const storage = await openStorage(data, identity, modules);
  const logger = modules.logger.child({ module: "peer" });
  const tls = options.peerTls && openPeerTls(options.peerTls, { clock, logger, policy: modules.peerPolicy });
  const peers = (handlers: PeerNetworkHandlers): PeerNetwork =>
    new PeerTransport(
      { self: identity.memberId, clusterId: identity.clusterId, listen: options.listenPeer },
      { logger, clock, handlers, tls },
    );
  const server = await composeServer(
    options,
    { ...storage, peers, forced: forcedFile(data.path) },
    { ...modules, identity, authBase },
  );
  warnOfMismatch(options, { identity, members: server.store.members.list() }, modules.logger);
  return server;
}
