/** The parts of an agent's start that only a host of a secured cluster has (cluster/trust/DESIGN.md). */
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { assert } from "../base/assert.ts";
import { ConfigError } from "../base/config-error.ts";
import { errnoOf } from "../base/errors.ts";
import { lazy } from "../base/lazy.ts";
import type { Clock, Logger } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import { TrustError } from "../cluster/trust/core/errors.ts";
import { clientUrlOf, type HostRole } from "../cluster/trust/core/records.ts";
import { HostFiles } from "../cluster/trust/host/host-files.ts";
import { secureServer } from "../cluster/trust/secured-server.ts";
import { secureWorker } from "../cluster/trust/secured-worker.ts";
import type { Security, SecurityModules } from "../cluster/trust/security.ts";
import { Connections } from "../cluster/trust/shell/connections.ts";
import { enroll } from "../cluster/trust/shell/enroll.ts";
import { RecordStore } from "../cluster/trust/shell/record-store.ts";
import { RevokedServers } from "../cluster/trust/shell/revoked-servers.ts";
import { moveLeadership } from "../cluster/trust/shell/witness.ts";
import { isLocalAddress } from "../host/port-probe.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import type { TlsPolicy } from "../host/tls/tls-port.ts";
import { RemoteKv } from "../store/client/remote-kv.ts";
import type { Server } from "../store/server/server-types.ts";
import type { KvClient } from "../store/state/kv.ts";

export interface SecuredStart {
  readonly peerPolicy: TlsPolicy;
  /** Makes the connections of a worker reject removed servers. */
  dialing(tls: Dialing): Dialing;
  /** Call it once the store is open. */
  open(
    modules: Pick<SecurityModules, "leader" | "tls" | "health"> & {
      kv: KvClient;
      server: Server | null;
      machineId: string;
    },
  ): Promise<Security>;
}

interface SecuredModules {
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly restart: () => void;
}

/** Throws TrustError if the host lacks the address that it was set up with. The check of the ports would blame a flag for that. */
export async function prepareOwnAddress(dataDir: string): Promise<void> {
  const settings = new HostFiles(dataDir).settings()!;
  const address = settings.localAddress ?? settings.address;
  if (await isLocalAddress(address)) {
    if (settings.localAddress)
      await (await import("../network/host/nat-address.ts")).setNatAddress(settings.address);
    return;
  }
  const remedy = settings.servers.some((url) => url !== clientUrlOf(settings.address))
    ? "run agent reset and then agent join with a new token, which keeps its volumes"
    : `run ip address add ${address}/32 dev lo to start this server, and then move the cluster to the new address`;
  throw new TrustError(
    "trust.conflict",
    `this host was set up with the address ${address}, which it no longer has; restore that address, or ${remedy} (see docs/guide/setup.md#change-the-address-of-a-host)`,
  );
}

/** Throws ConfigError. */
export function makeSocketDirectory(socket: string): void {
  try {
    mkdirSync(dirname(socket), { recursive: true, mode: 0o755 });
  } catch (error) {
    throw new ConfigError(
      "admin-socket",
      `cannot create ${dirname(socket)} (${errnoOf(error)}); run as root or choose another path`,
    );
  }
}

/** Call it before the store is opened. Throws TrustError. */
export async function prepareSecured(
  { dataDir, adminSocket }: { readonly dataDir: string; readonly adminSocket: string },
  { restart, ...given }: SecuredModules,
): Promise<SecuredStart> {
  const files = new HostFiles(dataDir);
  const settings = files.settings();
  assert(settings !== null, "a secured configuration comes from the host's settings");
  const common = { ...given, logger: given.logger.child({ module: "trust" }), files, settings };
  if (settings.role === "server") await enroll(settings, common);
  // Commands such as `endpoint status --cluster` go from the socket on to other servers, and need this host's certificate for that.
  const link = `${adminSocket}.tls`;
  rmSync(link, { force: true });
  if (settings.role === "server") symlinkSync(files.tlsDirectory, link);
  given.scope.defer(() => rmSync(link, { force: true }));
  const connections = new Connections();
  const revoked = new RevokedServers(files);
  return {
    dialing: (tls) => (settings.role === "worker" ? revoked.dialing(tls) : tls),
    peerPolicy: { admit: (socket, certificate) => connections.admit("peer", socket, certificate) },
    open({ kv, server, machineId, ...modules }) {
      const roleRequested = followRole(server, { ...common, restart });
      if (server) return secureServer({ ...common, ...modules, roleRequested, server, connections });
      assert(kv instanceof RemoteKv, "a worker's store is remote");
      return secureWorker({
        ...common,
        ...modules,
        roleRequested,
        kv,
        machineId,
        revoked,
        hostListPath: `${adminSocket}.hosts`,
      });
    },
  };
}

/** Loads the code that changes this host's role when a change is requested or unfinished. */
function followRole(
  server: Server | null,
  modules: SecuredModules & { readonly files: HostFiles },
): (role: HostRole | null) => void {
  const stepDown = async (): Promise<void> => {
    if (server?.shell.role === "leader") await moveLeadership(new RecordStore(server, modules.clock), server);
  };
  const ownRole = lazy(async () => {
    const { OwnRole } = await import("../cluster/trust/shell/own-role.ts");
    return new OwnRole({ ...modules, stepDown, signal: modules.scope.signal });
  });
  if (modules.files.isChangingRole()) void ownRole();
  return (role) => {
    if (role !== null || ownRole.opened) void ownRole().then((own) => own.checkedIn(role));
  };
}
