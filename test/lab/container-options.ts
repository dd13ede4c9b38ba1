/** Compose services that together use the applied container options, each with the `docker run` flags that Compose turns it into. docs/reference/containers.md lists their `differences`. */
import type { Test } from "tap";
import { type Host, until } from "./hosts.ts";
import { optionsProbeScript, unlistedDifferences } from "./probe.ts";
import { run } from "./secured-hosts.ts";

const services = {
  confined: {
    keys: `hostname: box.corp.test
    container_name: other-name
    user: "1000:1000"
    group_add: ["44"]
    cap_drop: [ALL, NET_BIND_SERVICE]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]
    devices: ["/dev/zero:/dev/extra:r"]
    tmpfs: [/m/tmp, "/m/tmp-sized:size=1m,exec,mode=750,uid=1000,gid=1000"]
    environment: [LIMITED=1]
    ulimits: { nofile: { soft: 500, hard: 600 }, memlock: 4096 }
    sysctls: { net.core.somaxconn: 77, net.ipv4.ping_group_range: 5 6, kernel.msgmax: 999, fs.mqueue.msg_max: 20 }
    shm_size: 8m
    init: true
    stop_signal: SIGUSR2
    extra_hosts: ["nas:192.0.2.9", "six=[2001:db8::1]", "gateway:host-gateway"]
    labels: { tier: 'a "b", 5%' }
    dns_search: corp.test
    dns_opt: ["ndots:3"]
    oom_score_adj: 300
    configs: [{ source: settings, target: /m/settings }]
    secrets: [{ source: key, target: /m/key, uid: "1000", gid: "44", mode: 0o440 }, salt]`,
    volumes: "",
    flags: `--hostname box.corp.test --user 1000:1000 --group-add 44 --cap-drop ALL --cap-drop NET_BIND_SERVICE --cap-add NET_BIND_SERVICE
      --security-opt no-new-privileges:true --device /dev/zero:/dev/extra:r --tmpfs /m/tmp
      --tmpfs /m/tmp-sized:size=1m,exec,mode=750,uid=1000,gid=1000 -e LIMITED=1 --ulimit nofile=500:600 --ulimit memlock=4096
      --sysctl net.core.somaxconn=77 --sysctl 'net.ipv4.ping_group_range=5 6' --sysctl kernel.msgmax=999 --sysctl fs.mqueue.msg_max=20
      --shm-size 8m --init --stop-signal SIGUSR2 --add-host nas:192.0.2.9 --add-host six:2001:db8::1 --add-host gateway:host-gateway
      --dns-search corp.test --dns-option ndots:3 --oom-score-adj 300
      -v ./app.conf:/m/settings:ro -v ./key:/m/key:ro -v ./salt:/run/secrets/salt:ro`,
    differences: {
      "Hosts file": /^(.[\d.]+\.1 gateway|-ADDRESS NAME box|\+ADDRESS NAME box confined other-name)$/,
      Users: /^.uid=1000\S* gid=1000/,
      Capabilities: /^(-Cap(Inh|Prm|Eff|Amb): 0+|\+Cap(Inh|Prm|Eff|Amb): 0+400)$/,
      Mounts: /^(-\/run\/secrets\/salt|\+\/run\/secrets) ro$/,
    },
  },
  mounts: {
    keys: `cap_add: [ALL]
    cap_drop: [SYS_TIME]
    security_opt: ["seccomp:unconfined", "apparmor:unconfined", "label:disable"]
    tmpfs: ["/m/tmp-host:noatime,mode=700,uid=70,gid=71"]
    uts: host
    tty: true
    stdin_open: true`,
    volumes:
      "./app.conf:/m/app.conf:ro ./site:/m/site:ro nested:/m/site/nested /m/anonymous /srv/shared:/m/shared:rshared /srv/shared:/m/slave:ro,rslave",
    flags: `--cap-add ALL --cap-drop SYS_TIME --security-opt seccomp=unconfined --security-opt apparmor=unconfined
      --security-opt label=disable --tmpfs /m/tmp-host:noatime,mode=700,uid=70,gid=71 --uts host -ti`,
    differences: {
      "Host name": /^(-hostname: |-file |\+(file )?NAME$|\+[\d.]+$)/,
      "Hosts file": /^(.ADDRESS \w+|\+[\d.]+ NAME)$/,
      Environment: /^(-HOSTNAME=\w{12}|\+HOSTNAME=NAME)$/,
    },
  },
  unconfined: {
    keys: `privileged: true
    network_mode: host
    pid: host
    ipc: host
    cgroup: host
    extra_hosts: ["nas:192.0.2.9", "gateway:host-gateway"]
    dns_search: corp.test
    stdin_open: true`,
    volumes: "",
    flags: `--privileged --network host --pid host --ipc host --cgroupns host --add-host nas:192.0.2.9 --add-host gateway:host-gateway
      --dns-search corp.test -i`,
    differences: {
      "Host name": /^(-hostname: |\+(ADDRESS|NAME)$)/,
      "Hosts file": /^(-.* ip6-\w+|(-172\.17|\+127\.0)\.0\.1 gateway|\+ADDRESS (NAME|host\..*))$/,
    },
  },
};

const volumesOf = (volumes: string) => `/srv/options:/probe:ro ${volumes}`.trim().split(" ");

const composeFile = (host: Host) => `services:${Object.entries(services)
  .map(
    ([name, { keys, volumes }]) => `
  ${name}:
    image: localhost/full
    command: sh /probe/run
    stop_grace_period: 100s
    deploy: { placement: { constraints: [node.labels.host == ${host.name}] } }
    x-argosy: { HealthyFor: 0, DrainFor: 0 }
    volumes: ${JSON.stringify(volumesOf(volumes))}
    ${keys}`,
  )
  .join("")}
volumes: { nested: {} }
configs: { settings: { file: ./app.conf } }
secrets: { key: { file: ./key }, salt: { file: ./salt } }
`;

const files = `umask 022; mkdir -p site /srv/shared
echo setting >app.conf; echo hello >salt; echo private >key; chmod 444 salt; chmod 440 key; chown 1000:44 key
printf '#!/bin/sh\\necho the script runs\\n' >site/script; chmod +x site/script; ln -sf script site/link
readlink /proc/1/ns/* >/srv/options/namespaces`;

const linesOf = (text: string) => text.split("\n").map((line) => line.trim());

async function underDocker(host: Host, name: string): Promise<string[]> {
  const { flags, volumes } = services[name];
  const words = `${flags.replaceAll("\n", "")} -v ${volumesOf(volumes).join(" -v ")}`;
  await run(
    host,
    `mkdir -p site/nested; docker run -d --name ${name} --dns 127.0.0.1 ${words} localhost/full sh /probe/run`,
  );
  await until(
    `Docker's ${name} waits`,
    async () => (await host.must(`docker logs ${name}`)).includes("waiting"),
    { everyMs: 500 },
  );
  return linesOf(await run(host, `docker stop -t 100 ${name} >/dev/null; docker logs ${name} 2>&1`));
}

/** Reads the journal, because polling with `agent logs` would cost more than the containers. */
function outputWith(host: Host, name: string, text: string): Promise<string[]> {
  const read = async () => {
    const output = await run(host, `journalctl -a -o cat _SYSTEMD_UNIT=${name}@1.service _TRANSPORT=stdout`);
    if (!output.includes(text) && /^Error: (?!mounting volume)/m.test(output))
      throw new Error(`${name} failed: ${output}`);
    return output.includes(text) && linesOf(output);
  };
  return until(`${name} prints ${text}`, read, { everyMs: 500 });
}

/** Docker must be running on `host`. */
export async function compareOptions(t: Test, server: Host, host: Host): Promise<void> {
  for (const each of [server, host]) {
    each.write("/srv/options/run", optionsProbeScript);
    await run(each, files);
  }
  server.write("/root/compose.yaml", composeFile(host));
  await run(server, "agent deploy -p default --detach compose.yaml");
  const names = Object.keys(services);
  const expected = await Promise.all(names.map((name) => underDocker(host, name)));
  for (const name of names) await outputWith(host, name, "waiting");
  t.match(
    await run(host, "podman exec argosy-confined-1 cat /etc/hosts"),
    /^(\S+)\tgateway$.*^\1\thost\.containers/ms,
  );
  t.equal(await run(host, "podman inspect -f '{{.Config.Labels.tier}}' argosy-confined-1"), 'a "b", 5%');
  t.match(await run(server, "agent logs mounts"), /Signals: waiting/, "the output of a terminal is logged");
  await run(server, `agent service remove --detach ${names.join(" ")}`);
  for (const [index, name] of names.entries())
    t.same(
      unlistedDifferences(
        expected[index],
        await outputWith(host, name, "STOPSIGNAL"),
        services[name].differences,
      ),
      [],
      name,
    );
}

const quadlet = (host: Host, keys: string, script: string) => `[Container]
Image=localhost/full
StopTimeout=0
Exec=sh -c "${script}; echo done; exec sleep 1000"
${keys}
[X-Deploy]
HealthyFor=0
DrainFor=0
[X-Fleet]
MachineMetadata=host=${host.name}
`;

const mappedKeys = (name: string) => `Volume=${name}-data:/data
Volume=${name}-owned:/owned:U
Volume=/scratch
Volume=./stored.conf:/stored.conf:ro
Secret=token,target=private,uid=5,mode=0400
Secret=token,type=env,target=TOKEN
Sysctl=net.core.somaxconn=77
Timezone=Asia/Tokyo
PidsLimit=50
PodmanArgs=--cpu-shares=512 --cpuset-cpus=0`;

const mappedScript = `xargs </proc/self/uid_map; touch /data/new /owned/new /scratch/new; stat -c '%%n %%u' /run/secrets/*; env | grep TOKEN; \
cat /stored.conf /proc/sys/net/core/somaxconn; date +%%Z; ip -o link | wc -l`;

/** The kernel may have no NFS. This mount.nfs fails once. */
const mountNfs = `#!/bin/sh
[ -e /root/nfs ] || { echo "$@" >/root/nfs; echo Connection refused >&2; exit 32; }
mount -t tmpfs share "$2" && touch "$2/remote"
`;

/** The options that have no counterpart in Docker. The volumes of `host` must support ID-mapped mounts. */
export async function checkQuadletOptions(t: Test, server: Host, host: Host): Promise<void> {
  host.write("/usr/sbin/mount.nfs", mountNfs);
  await run(
    host,
    "chmod +x /usr/sbin/mount.nfs; echo containers:2147483647:2147483648 | tee /etc/subuid >/etc/subgid",
  );
  const texts = {
    "auto.container": quadlet(host, `UserNS=auto:size=2000\n${mappedKeys("auto")}`, mappedScript),
    "mapped.container": quadlet(
      host,
      `UIDMap=0:100000:2000\nGIDMap=0:100000:2000\n${mappedKeys("mapped")}`,
      mappedScript,
    ),
    "nfs.container": quadlet(host, "Volume=share.volume:/share", "ls /share"),
    "share.volume": "[Volume]\nType=nfs\nDevice=:/export\nOptions=addr=127.0.0.1,nfsvers=4\n",
    "stored.conf": "setting\n",
  };
  for (const [name, text] of Object.entries(texts)) server.write(`/root/quadlet/${name}`, text);
  await run(
    server,
    "agent secret create token; chmod 644 quadlet/*; agent deploy --detach quadlet/*.container",
    "two words",
  );
  for (const [name, firstId] of Object.entries({ auto: 2_147_483_647, mapped: 100_000 }))
    t.same(
      await outputWith(host, name, "done"),
      [`0 ${firstId} 2000`, "/run/secrets/private 5", "TOKEN=two words", "setting", "77", "JST", "2", "done"],
      name,
    );
  t.match(
    (await outputWith(host, "nfs", "done")).join(),
    /^Error: [^,]*Connection refused,+remote,done$/,
    "a failed mount starts no container",
  );
  t.match(host.read("/root/nfs"), /^127.0.0.1:\/export \S+ -o rw,addr=127.0.0.1,nfsvers=4\n$/);
  await run(server, "agent service remove --detach auto mapped nfs");
}
