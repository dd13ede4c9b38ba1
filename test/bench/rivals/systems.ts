/**
 * Argosy, Docker Swarm and Nomad on three lab hosts that are all servers. Settings are the defaults, except that all three get vfs
 * storage, replicas spread over the hosts, an HTTP check every 2 s, 2 s of health before a rollout goes on, and 1 s from SIGTERM to SIGKILL.
 */
import { existsSync, mkdirSync, mkdtempSync, renameSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { executable } from "../../lab/cluster.ts";
import { must } from "../../lab/command.ts";
import { sharedPath } from "../../lab/host-script.ts";
import type { Host } from "../../lab/hosts.ts";

export interface System {
  readonly name: string;
  /** Installs the programs, and loads `imageArchive`. */
  install(host: Host): Promise<unknown>;
  formCluster(hosts: readonly Host[]): Promise<unknown>;
  isReady(host: Host): Promise<boolean>;
  leader(host: Host): Promise<string>;
  /** These are commands for the first host. `deploy` starts three replicas of `/serve VERSION`. */
  deploy(version: string): string;
  update(version: string): string;
  readonly list: string;
  readonly scaleTo30: string;
  readonly remove: string;
}

/** Not :latest, which Nomad would pull. */
export const image = "localhost/web:1";
export const imageArchive = `${sharedPath}/web.tar`;

const cache = join(homedir(), ".cache", "argosy-test");
const count = (text: string, pattern: RegExp) => text.match(pattern)?.length ?? 0;
const output = async (host: Host, command: string) => (await host.exec(command)).stdout;

const quadlet = (version: string) => `cat >/srv/web.container <<END
[Container]
Image=${image}
Exec=/serve ${version}
StopTimeout=1
[X-Deploy]
Replicas=3
Health=http 80 /
HealthInterval=2s
HealthyFor=2s
Publish=80:80
END
agent deploy /srv/web.container`;

export const argosy: System = {
  name: "Argosy",
  install(host) {
    host.put(process.env.AGENT ?? executable, "/usr/local/bin/agent");
    // Gives each host its own copy, as the rivals have. PSS would otherwise divide the programs' pages among the hosts.
    return host.must(`touch /usr/bin/podman /usr/bin/conmon /usr/bin/crun; podman load <${imageArchive}`);
  },
  async formCluster([first, second, third]) {
    await second.must(/agent join \S+/.exec(await first.must("agent init"))[0]);
    await third.must(`agent join ${await first.must("agent token create --role server")}`);
  },
  isReady: async (host) =>
    count(await output(host, "agent status"), /^h. .* (live|(leader|follower) .* yes)/gm) === 6,
  leader: async (host) => /^(h.) .* leader /m.exec(await host.must("agent status"))[1],
  deploy: quadlet,
  update: quadlet,
  list: "agent service list",
  scaleTo30: "agent service scale web 30",
  remove: "agent service remove web",
};

let docker: Promise<string> | undefined;

/** Unpacks Debian's packages without installing them on this machine. */
async function downloadDocker() {
  const directory = join(cache, "docker");
  if (existsSync(directory)) return directory;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(`${directory}.part-`);
  const script =
    'apt-get -qq download docker.io containerd runc tini; for f in *.deb; do dpkg -x "$f" .; done';
  await must(["env", "-C", work, "sh", "-ec", `${script}; rm *.deb`]);
  renameSync(work, directory);
  return directory;
}

async function installDocker(host: Host) {
  docker ??= downloadDocker();
  const copy = 'tar -C "$0" -c usr/bin usr/sbin lib/systemd etc | tar -C "$1" -x --keep-directory-symlink';
  await must(["sh", "-c", copy, await docker, `${host.root}/`]);
  host.write("/etc/docker/daemon.json", '{"storage-driver": "vfs"}');
  await host.must(`set -e; rm -f /usr/local/bin/docker; groupadd -fr docker; systemctl daemon-reload
    systemctl start docker; docker load <${imageArchive}`);
}

export const swarm: System = {
  name: "Swarm",
  install: installDocker,
  async formCluster([first, ...others]) {
    await first.must(`docker swarm init --advertise-addr ${first.ip}`);
    const token = (await first.must("docker swarm join-token -q manager")).trim();
    for (const host of others) await host.must(`docker swarm join --token ${token} ${first.ip}:2377`);
  },
  isReady: async (host) =>
    count(await output(host, "docker node ls"), /Ready +Active +(Leader|Reachable)/g) === 3,
  leader: async (host) => / (h.) .* Leader/.exec(await host.must("docker node ls"))[1],
  // By image ID and unresolved, or Swarm would ask a registry.
  deploy: (version) => `docker service create -q --name web --replicas 3 -p 80:80 \
    --health-cmd 'wget -qO /dev/null 127.0.0.1' --health-interval 2s --stop-grace-period 1s \
    --update-order start-first --update-delay 2s --update-monitor 2s \
    --no-resolve-image $(docker images -q --no-trunc ${image}) /serve ${version}`,
  update: (version) => `docker service update -q --no-resolve-image --args '/serve ${version}' web`,
  list: "docker service ls",
  scaleTo30: "docker service scale web=30",
  remove: "docker service rm web",
};

/** Nothing looks beyond the lab. Other drivers are off, because their probes would count as idle CPU time. */
const nomadSettings = (host: Host) => `data_dir = "/var/lib/nomad"
bind_addr = "0.0.0.0"
advertise {
  http = "${host.ip}"
  rpc = "${host.ip}"
  serf = "${host.ip}"
}
disable_update_check = true
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
server {
  enabled = true
  bootstrap_expect = 3
  server_join { retry_join = ["h1", "h2", "h3"] }
}
client {
  enabled = true
  network_interface = "eth0"
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist" = "docker"
  }
}
`;

const nomadJob = (version: string) => `nomad job run - <<'END'
job "web" {
  group "web" {
    count = 3
    spread { attribute = "\${node.unique.id}" }
    update { min_healthy_time = "2s" }
    network {
      port "http" { to = 80 }
    }
    task "web" {
      driver = "docker"
      kill_timeout = "1s"
      config {
        image = "${image}"
        args = ["/serve", "${version}"]
        ports = ["http"]
      }
      service {
        name = "web"
        port = "http"
        provider = "nomad"
        check {
          type = "http"
          path = "/"
          interval = "2s"
          timeout = "2s"
        }
      }
    }
  }
}
END`;

export const nomad: System = {
  name: "Nomad",
  async install(host) {
    const prefix = join(cache, "nomad");
    // The last release under an open-source license.
    if (!existsSync(`${prefix}/bin/nomad`))
      await must([
        "micromamba",
        "create",
        "-qy",
        "--no-deps",
        "-p",
        prefix,
        "-c",
        "conda-forge",
        "nomad=1.6.3",
      ]);
    host.put(`${prefix}/bin/nomad`, "/usr/local/bin/nomad");
    await installDocker(host);
  },
  async formCluster(hosts) {
    for (const host of hosts) {
      host.write("/etc/nomad.hcl", nomadSettings(host));
      await host.must("systemd-run -u nomad nomad agent -config /etc/nomad.hcl");
    }
  },
  isReady: async (host) =>
    count(await output(host, "nomad node status; nomad operator raft list-peers"), / ready$| true /gm) === 6,
  leader: async (host) => /^(h.)\..* leader /m.exec(await host.must("nomad operator raft list-peers"))[1],
  deploy: nomadJob,
  update: nomadJob,
  list: "nomad job status",
  scaleTo30: "nomad job scale web 30",
  remove: "nomad job stop -purge web",
};
