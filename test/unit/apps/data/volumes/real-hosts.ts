/** Hosts with real directories, programs and HTTP servers, in one process. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { fastify } from "fastify";
import type { Test } from "tap";
import { hostChannelRoutes, hostVolumeRoutes } from "../../../../../src/apps/data/volumes/api/host-routes.ts";
import { HostVolumes } from "../../../../../src/apps/data/volumes/host/host-volumes.ts";
import { serveOperation } from "../../../../../src/apps/data/volumes/host/serve.ts";
import { HostCalls } from "../../../../../src/apps/data/volumes/shell/host-calls.ts";
import { RemoteVolumeHosts } from "../../../../../src/apps/data/volumes/shell/remote-hosts.ts";
import { Peers } from "../../../../../src/apps/data/volumes/standby/channel/peers.ts";
import { LocalReplicas } from "../../../../../src/apps/replicas/driver/host/local-replicas.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { KeptConnections } from "../../../../../src/host/kept-connections.ts";
import { serveRoutes } from "../../../../../src/host/routes/serve-routes.ts";
import { routeUpgrades } from "../../../../../src/host/routes/upgrades.ts";

export const skip =
  spawnSync("unshare", ["--mount", "--pid", "--fork", "sh", "-c", "tar --version | grep GNU && python3 -V"])
    .status !== 0 && "needs root, mount namespaces, GNU tar and python3";

export const timing = { heartbeatMs: 100, silenceMs: 2500 };

export function sh(directory: string, script: string): string {
  return execFileSync("bash", ["-ec", script], { cwd: directory, encoding: "latin1", maxBuffer: 2 ** 26 });
}

/** The hosts `a`, `b` and `leader`. Their clocks are ahead, so that no file counts as recently changed. */
export async function realHosts(t: Test, { servers = [], aheadMs = 60_000, pauseWriters = undefined } = {}) {
  const base = mkdtempSync(`${tmpdir()}/volumes-`);
  const addresses = [];
  const open = async (name: string) => {
    const running = new Map();
    const records = new Map();
    const cluster = { machine: name, registry: { revision: 1, records } };
    const replicas = new LocalReplicas(`${base}/${name}`, cluster);
    replicas.follow(running);
    const directories = await replicas.directories();
    const logger = { ...silent, warn: ({ problem }) => t.comment(problem) };
    /** What a new agent process has. */
    const start = ({ commands = new Commands(), signal = new AbortController().signal } = {}) =>
      new HostVolumes({
        replicas,
        directories,
        cluster,
        standbyDirectory: `${base}/${name}.run`,
        commands,
        logger,
        clock: { ...systemClock, wallMs: () => Date.now() + aheadMs },
        pauseWriters,
        reached: async () => {},
        signal,
      });
    const agent = { own: start(), start, accepts: () => true };
    const own = { run: (...request) => agent.own.run(...request) };
    const peers = new Peers(
      { machineId: name },
      {
        findHost: async (machine) => addresses.find(({ machineId }) => machineId === machine),
        handlers: async () => ({ accepts: (...request) => agent.accepts(...request) }),
        rounds: async () => agent.own.directRounds,
        logger,
      },
    );
    const pass = { header: () => undefined, renew: async () => false };
    const kept = new KeptConnections();
    t.teardown(() => kept.close());
    const calls = new HostCalls({ hosts: async () => addresses, pass, kept, timing });
    const hosts = new RemoteVolumeHosts(
      { name, machineId: name },
      { own, calls, servers: async () => servers },
    );
    const app = fastify({ forceCloseConnections: true });
    const serve = async (request, reply) =>
      serveOperation(request, reply, { machineId: name, hosts, timing });
    await app.register(serveRoutes(hostVolumeRoutes, { serve }));
    routeUpgrades(app, { hasGateway: false });
    await app.register(
      serveRoutes(hostChannelRoutes, { accept: async (...all) => peers.channel.accept(...all) }),
    );
    addresses.push({ name, machineId: name, url: await app.listen({ host: "127.0.0.1", port: 0 }) });
    t.teardown(() => app.close());
    t.teardown(() => peers.channel.close());
    sh(base, `mkdir -p ${name}/db`);
    return { hosts, peers, agent, cluster, replicas, running, records, directory: `${base}/${name}/db` };
  };
  t.teardown(() => void sh("/", `rm -rf --one-file-system ${base}`));
  return { base, addresses, a: await open("a"), b: await open("b"), leader: await open("leader") };
}

/** Everything that a copy must keep, found with other programs than those that copy. */
export function describeTree(directory: string): string {
  const script = `
import hashlib, os, stat
first = {}
def show(path):
    s = os.lstat(path)
    if stat.S_ISSOCK(s.st_mode): return
    attributes = [(key, os.getxattr(path, key, follow_symlinks=False)) for key in sorted(os.listxattr(path, follow_symlinks=False))]
    content = hashlib.md5(open(path, "rb").read()).hexdigest() if stat.S_ISREG(s.st_mode) else os.readlink(path) if stat.S_ISLNK(s.st_mode) else s.st_rdev
    print(path, oct(s.st_mode), s.st_uid, s.st_gid, s.st_mtime_ns, first.setdefault(s.st_ino, path), content, attributes)
    if stat.S_ISDIR(s.st_mode):
        for name in sorted(os.listdir(path)): show(path + b"/" + name)
show(b".")`;
  return execFileSync("python3", ["-c", script], { cwd: directory, encoding: "latin1", maxBuffer: 2 ** 26 });
}
