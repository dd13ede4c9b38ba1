/** `npm run bench -- [start] [memory] [put]`: measures dist/agent, brought up to date first, beside Debian's etcd. */
import process from "node:process";
import { bringUpToDate } from "../../build/up-to-date.ts";
import { runTask } from "./task.ts";

const usage = `
npm run bench -- [start memory put] [calls watch lease] [keys] [failover] [recovery] [replay] [newcomer] [loop] [backup] [v2] [tls] [mtls] [--runs 50] [--mib 1024] [--phases ...]
    Benchmark dist/agent against Debian's etcd and print the results with their ratio. Default: start memory put.
    --runs N  Number of times to kill the leader (failover)
    --mib N   Size of the store or the log in MiB (recovery, replay, newcomer, loop, backup)
    --phases puts,txns,ranges,watchers,fill,wide,hash,snapshots,compaction,lease,revoke,delete  Phases of the loop benchmark to run (default: all)
npm run bench -- etcd [small medium large txn single three three-single get watch] [keys] [catch-up] [burst] [--runs 3]
    Compare dist/agent with etcd 3.7 under etcd's Go client. Builds both, so it requires Go 1.26. Default: all but the last three.
npm run bench -- rivals [argosy swarm nomad] [--deploys 50] [--memory-only]
    Compare dist/agent (or $AGENT) with Docker Swarm and Nomad on lab hosts. Requires root and micromamba, and downloads the rivals.
    --deploys N    Number of deploys before memory is measured
    --memory-only  Measure only the memory after those deploys
npm run bench -- hosts [10 40 100]
    Run clusters of this many real agents: a deploy and the idle cost, and for the largest a lost leader and an outage. Requires root and 10 GB.
npm run bench -- scale [services]
    Benchmark 1,000 machines and 50,000 units or replicas in one process, without dist/agent or etcd.
npm run bench -- dns [SECONDS]
    Compare the DNS server with the cache of dnsmasq. Requires the packages dnsmasq-base and dnsperf.
npm run bench -- usage [REPLICAS] [SECONDS]
    Measure the CPU time of collecting the usage of 200 replicas. Requires root.
npm run bench -- dashboard
    Measure the dashboard with 1,000 machines, 10,000 units and a million keys. Requires Chromium.
npm run bench -- secured
    Benchmark agent init, agent join, deploys and rollouts on lab hosts. Requires root.
npm run bench -- balancer [--runs 5]
    Benchmark the service balancer: throughput, the delay of a health change, and 10 against 5,000 services. Requires root.
npm run bench -- projects
    Benchmark isolated networks against open ones, and 10 against 5,000 services. Requires root.
npm run bench -- previews [--count 200] [--concurrency 4] [--servers 1] [--rest 660]
    Deploy and remove preview projects as a deployer, and print the keys, units, files, images and memory that remain. Requires root.
npm run bench -- daily [--projects 3,50] [--only idle,status,release,backup,drill,restore] [--executable FILE] [--runs 3]
    Measure an idle cluster of three servers and its everyday commands. Requires root, btrfs, haproxy, restic, and 40 GB for 50 projects.
    --seconds N  Time for which the idle cluster is measured (default: 30)
    --files N    Number of files in the volume that is backed up and restored (default: 1000)
    --verbose    Print each command with its output and the leader's log
npm run bench -- logs
    Search a million lines with agent logs and with journalctl. Requires root.
npm run bench -- ingress
    Compare routes with Caddy and a hand-written HAProxy configuration. Requires root, haproxy, h2load, and caddy or $CADDY.
npm run bench -- exec
    Benchmark agent exec against podman exec, and the rate of its pipes. Requires root.
npm run bench -- ssh
    Benchmark repeated commands through ssh against direct ones. Requires root and sshd.
npm run bench -- volumes [--mib 1024]
    Benchmark moves of PostgreSQL against rsync, and the pause of a backup. Requires root, rsync, restic and xfsprogs.
npm run bench -- standby [failover latency wear idle majority saturation rate drain] [--runs 20] [--seconds 120] [--minutes 10] [--scale N]
    Measure an application with PostgreSQL and a standby: power cuts, the cost of waiting for the copy, and drains. Requires root, btrfs and pgbench.
npm run bench -- planned
    Measure how long requests to examples/wordpress wait during releases, a drain and reboots. Requires root and btrfs.
npm run bench -- availability [faults] [saturation] [power] [--faults ...] [--roles ...] [--seconds 65] [--minutes 10] [--runs 3]
    Measure examples/postgres-ha under partial failures, saturated CPUs and disks, and power losses with maintenance. Default: all three.
    Requires root, and keepalived for power.
    --faults full-disk,hung-disk,hung-volume,read-only-disk,blocked-overlay,large-packets,broken-link,packet-loss  (default: all)
    --roles leader,holder,primary,standby  One case for each (default: all); leader+holder+primary puts several on one host
    --seconds N  Time for which writes are measured under each fault, above 45
    --minutes N  Duration of the saturation
    --runs N     Number of power losses
npm run bench -- images [--mb 500]
    Benchmark a deploy of a large image against podman pull, and agent deploy --build. Requires root and docker-registry.
npm run bench -- network [repair] [newcomer] [throughput] [udp] [crowd] [containers] [--runs 20]
    Benchmark the overlay network on lab hosts, and with 1,000 hosts in one process. Requires root.
`;
const [name = "", variant] = process.argv.slice(2);
/** These run the sources, and need no executable. */
const inProcess = ["scale", "dns", "usage"];
const ownFile = [
  ...inProcess,
  ..."dashboard exec ssh secured hosts balancer projects previews daily logs ingress volumes standby planned images availability".split(
    " ",
  ),
];

await runTask(usage, async () => {
  if (!inProcess.includes(name) && !process.argv.includes("--executable")) await bringUpToDate();
  if (name === "scale" && variant === "services") await import("../bench/scale-services.ts");
  else if (["etcd", "rivals", "network"].includes(name)) await import(`../bench/${name}/main.ts`);
  else await import(`../bench/${ownFile.includes(name) ? name : "main"}.ts`);
});
