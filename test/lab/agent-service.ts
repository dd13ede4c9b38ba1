/** What keeps the agent running on a host of the lab: a service of its systemd, or, where there is none, a shell that starts again what fails. */
import type { Host } from "./hosts.ts";

/** Where the service finds the executable: a link, so that another one can be put there. */
export const installed = "/usr/local/bin/argosy-agent";

/** The lab's clusters have no credentials. A variable, because the previous release would reject the flag. */
export const openStoreAccepted = "AGENT_ALLOW_UNAUTHENTICATED_UNITS=true";

const log = "/var/log/argosy.log";

export interface AgentService {
  /** Has the agent run with these words, from the next start on. */
  install(host: Host, words: readonly string[]): Promise<void>;
  start(host: Host): Promise<void>;
  /** A stop in good order, then a start. */
  restart(host: Host): Promise<void>;
  /** kill -9 of the agent alone; it is started again. */
  kill(host: Host): Promise<void>;
  isActive(host: Host): Promise<boolean>;
  /** Asks for what a host does when it is switched off in good order, and waits for nothing. */
  shutDown(host: Host): Promise<void>;
}

const systemdService: AgentService = {
  async install(host, words) {
    const text = `[Unit]
Description=Argosy agent
StartLimitIntervalSec=0

[Service]
Environment=${openStoreAccepted}
ExecStart=${installed} ${words.join(" ")}
StandardOutput=append:${log}
StandardError=append:${log}
KillMode=process
Restart=on-failure
RestartSec=200ms
`;
    host.write("/etc/systemd/system/argosy.service", text);
    await host.must("systemctl daemon-reload");
  },
  async start(host) {
    await host.must("systemctl start argosy");
  },
  async restart(host) {
    await host.must("systemctl restart argosy");
  },
  async kill(host) {
    await host.must("systemctl kill --signal=KILL --kill-whom=main argosy");
  },
  async isActive(host) {
    return (await host.exec("systemctl is-active argosy")).stdout.trim() !== "inactive";
  },
  async shutDown(host) {
    await host.exec("systemctl --no-block poweroff");
  },
};

const keeper = "/usr/local/sbin/argosy-keeper";
const pidFile = "/run/argosy.pid";

const shellService: AgentService = {
  async install(host, words) {
    const text = `#!/bin/sh
while :; do
  ${openStoreAccepted} ${installed} ${words.join(" ")} >>${log} 2>&1 &
  echo $! >${pidFile}
  wait $! && break
  sleep 0.2
done
rm ${pidFile}
`;
    host.write(keeper, text);
    await host.must(`chmod +x ${keeper}`);
  },
  async start(host) {
    // Not a child of ours: it goes with the host alone.
    await host.must(
      `setsid ${keeper} </dev/null >/dev/null 2>&1 & until test -s ${pidFile}; do sleep 0.01; done`,
    );
  },
  async restart(host) {
    await host.must(`kill $(cat ${pidFile}) && while test -e ${pidFile}; do sleep 0.01; done`);
    await this.start(host);
  },
  async kill(host) {
    await host.must(`kill -KILL $(cat ${pidFile})`);
  },
  async isActive(host) {
    return (await host.exec(`test -e ${pidFile}`)).code === 0;
  },
  /** What ends a container: a signal to its agent, which was told what that means (`--on-stop leave`). */
  async shutDown(host) {
    await host.exec(`kill $(cat ${pidFile})`);
  },
};

export function serviceOf(host: Host): AgentService {
  return host.init === "systemd" ? systemdService : shellService;
}
