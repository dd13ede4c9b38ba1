/** Collects the facts about this host, none of which needs a running agent. */

import { existsSync } from "node:fs";
import { totalmem } from "node:os";
import type { AgentConfig } from "../../agent/config/config.ts";
import { AgentError, errnoOf, messageOf } from "../../base/errors.ts";
import type { Problem } from "../../base/problem.ts";
import { Commands } from "../../host/command/commands.ts";
import type { MemoryStatus } from "../../host/memory-guard.ts";
import { cgroupLimit } from "../../host/memory-limit.ts";
import { assertListenable } from "../../host/port-probe.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { placeOf } from "../../host/urls.ts";
import { dropsTheRest, foreignChains, obstacleIn } from "../../network/core/firewall/obstacle.ts";
import { missingKind } from "../../network/host/change-kernel.ts";
import { openLibc } from "../../network/host/netlink/libc.ts";
import { Rtnetlink } from "../../network/host/netlink/rtnetlink.ts";
import { extensionNames } from "../../network/host/nft/extension-names.ts";
import { Nft } from "../../network/host/nft/nft.ts";
import type { OverlaySettings } from "./cluster-facts.ts";
import { type Facts, isUnknown, type KernelFacts, type MemoryFacts, type PortFacts } from "./core/facts.ts";
import type { LocalAgent } from "./local-agent.ts";
import { holderOf, holdsAny, listenersOn } from "./proc.ts";

const needsRoot = { unknown: "only root can inspect the kernel's network features" };

export function memoryFacts({ config, pid }: LocalAgent, status: MemoryStatus | undefined): MemoryFacts {
  const cgroup = cgroupLimit((path) =>
    readOrEmpty(path === "/proc/self/cgroup" && pid ? `/proc/${pid}/cgroup` : path),
  );
  const availableBytes = Math.min(cgroup, totalmem());
  return {
    limitBytes: config.memoryLimitBytes ?? availableBytes,
    availableBytes,
    used: status
      ? {
          index: status.indexBytes / status.indexBytesMax,
          clients: status.clientBytes / status.clientBytesMax,
        }
      : null,
  };
}

export async function rebootsItself(): Promise<boolean> {
  const words = ["shell", "REBOOT", "Unattended-Upgrade::Automatic-Reboot/b"];
  const result = await new Commands().run("apt-config", words).catch(() => null);
  return result?.output.includes("'true'") ?? false;
}

export async function portFacts({ config, pid }: LocalAgent): Promise<PortFacts[]> {
  const peer = config.store.type === "member" ? config.store.server.listenPeer : [];
  const facts: PortFacts[] = [];
  for (const listen of [...config.listenClient, ...peer, ...config.metrics.listen, ...config.fleet.listen]) {
    if (listen.path !== undefined || listen.port === 0) continue;
    const port = { address: placeOf(listen), flag: listen.flag };
    const sockets = listenersOn(listen.port);
    if (pid !== null) {
      const isOwn = holdsAny(pid, sockets);
      // A trial listener could take the port from an agent that is starting.
      if (isOwn || sockets.size === 0) {
        facts.push({ ...port, state: isOwn ? "own" : "free" });
        continue;
      }
    }
    try {
      await assertListenable(listen.flag, listen);
      facts.push({ ...port, state: "free" });
    } catch (error) {
      const cause = (error as Error).cause;
      if (errnoOf(cause) === "EADDRINUSE") facts.push({ ...port, state: "taken", holder: holderOf(sockets) });
      else facts.push({ ...port, state: "unusable", error: errnoOf(cause) ?? messageOf(cause) });
    }
  }
  return facts;
}

export async function kernelFacts(config: AgentConfig, overlay: OverlaySettings): Promise<KernelFacts> {
  const hasMemoryCgroup =
    /\bmemory\b/.test(readOrEmpty("/sys/fs/cgroup/cgroup.controllers")) ||
    (/^memory\s.*\s1$/m.test(readOrEmpty("/proc/cgroups")) &&
      / - cgroup2? /.test(readOrEmpty("/proc/self/mountinfo")));
  return {
    backend: overlay === null || isUnknown(overlay) ? overlay : await backendSupport(overlay.backend),
    hasMemoryCgroup: config.units === "off" ? null : hasMemoryCgroup,
  };
}

async function backendSupport(name: string): Promise<KernelFacts["backend"]> {
  if (name === "udp") {
    const problem = {
      problem: "the udp backend needs /dev/net/tun",
      advice: "load the module (modprobe tun)",
    };
    return { name, problem: existsSync("/dev/net/tun") ? null : problem };
  }
  if (name !== "vxlan" && name !== "wireguard" && name !== "ipip") return { name, problem: null };
  if (process.geteuid?.() !== 0) return needsRoot;
  try {
    const netlink = new Rtnetlink({ libc: await openLibc() });
    const isSupported = netlink.knowsKind(name);
    netlink.close();
    return { name, problem: isSupported ? null : missingKind(name) };
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return { unknown: error.message };
  }
}

export async function firewallFacts(
  overlay: OverlaySettings,
  addressRange: string | null,
): Promise<Facts["firewall"]> {
  if (overlay === null || (isUnknown(overlay) && addressRange === null)) return overlay;
  const commands = new Commands();
  if (commands.find("nft") === null)
    return commands.find("iptables") === null
      ? { hasProgram: false, obstacles: [] }
      : { unknown: "listing other programs' rules requires nft; install the nftables package" };
  if (process.geteuid?.() !== 0) return needsRoot;
  const source = { prefix: addressRange ?? "the overlay's address range", inside: true };
  const firewalldAdvice =
    addressRange === null
      ? "pass --open-firewall to agent init or agent join"
      : `run agent net firewall --apply, or add ${addressRange} to firewalld's trusted zone`;
  const obstacles: Problem[] = [];
  try {
    const libc = await openLibc();
    const nft = new Nft({ commands, extensionNames: (...chain) => extensionNames(libc, ...chain) });
    for (const chain of foreignChains(await nft.listHook("forward"))) {
      const { family, table, name } = chain;
      if (!dropsTheRest((await nft.listChain(family, table, name)) ?? [])) continue;
      const obstacle = obstacleIn(chain, await nft.tableText(family, table), [{ family: "ip", source }]);
      if (obstacle)
        obstacles.push(table === "firewalld" ? { ...obstacle, advice: firewalldAdvice } : obstacle);
    }
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return { unknown: error.message };
  }
  return { hasProgram: true, obstacles };
}
