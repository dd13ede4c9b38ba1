/** `npm run bench -- volumes`: moves and backups of PostgreSQL on three lab hosts. Needs root, rsync, openssh-server, restic and xfsprogs. */
import { cpus } from "node:os";
import { parseArgs } from "node:util";
import { diskPath, sharedPath } from "../lab/host-script.ts";
import { type Host, Lab, until } from "../lab/hosts.ts";
import { recipes } from "../lab/image-recipes.ts";
import { imagesSkipReason, installImages } from "../lab/images.ts";
import { attempt, run, shareMounts } from "../lab/secured-hosts.ts";

const { values } = parseArgs({
  allowPositionals: true,
  options: { mib: { type: "string", default: "1024" } },
});
const mib = Number(values.mib);
const root = "/var/lib/argosy-volumes";
const key = `${sharedPath}/ssh-key`;
const psql = "podman exec --user postgres $(podman ps --quiet) psql --quiet";
const say = (what: string, value: string): void => console.log(`${what.padEnd(64)}${value}`);
const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;

const problem = await imagesSkipReason();
if (problem) throw new Error(problem);
console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}; h1 is the server, h2 and h3 are workers\n`);
await using lab = await Lab.up(3);
const [h1, h2, h3] = lab.hosts as [Host, Host, Host];
await createCluster();
await deploy();
await reportMemory("before the moves");
await compare(h1, h2, "from the server to a worker");
await compare(h2, h3, "between workers, through the server");
await reportMemory("after the moves");
await run(
  h1,
  `mkdir ${sharedPath}/backups; agent recovery-key >/dev/null; echo bench | agent backup setup ${sharedPath}/backups --password-file -`,
);
await backUp(h3, "without reflinks");
// The moves above must not pay for the loop device.
const xfs = `${diskPath}/xfs.img`;
await run(h2, `truncate -s ${4 * mib + 1024}M ${xfs}; mkfs.xfs -q ${xfs}; mount -o loop ${xfs} ${root}`);
await run(h1, "agent volume move db/data --to h2");
await backUp(h2, "on XFS");

async function createCluster(): Promise<void> {
  h1.provide(process.execPath);
  h1.put(`${import.meta.dirname}/postgres-probe.ts`, "/root/probe.mts");
  await installImages(lab.hosts, ["postgres"]);
  for (const host of lab.hosts) {
    await shareMounts(host);
    // Not on the overlay that is a lab host's root.
    await run(host, `mkdir -p ${diskPath}/volumes ${root}; mount --bind ${diskPath}/volumes ${root}`);
    host.write(
      "/etc/rsyncd.conf",
      `[copy]\npath = ${root}\nread only = no\nuid = 0\ngid = 0\nmunge symlinks = no\n`,
    );
    await run(host, "systemd-run --quiet rsync --daemon --no-detach");
    await run(host, `mkdir -p /run/sshd; [ -e ${key} ] || ssh-keygen -q -t ed25519 -N '' -f ${key}`);
    await run(
      host,
      `systemd-run --quiet /usr/sbin/sshd -D -h ${key} -o AuthorizedKeysFile=${key}.pub -o StrictModes=no`,
    );
  }
  await run(h1, "agent init");
  for (const host of [h2, h3])
    await run(host, `agent join ${await run(h1, "agent token create --role worker")}`);
}

/** Rows of 1 KiB. With the default settings, the log would double the size. */
async function deploy(): Promise<void> {
  h1.write(
    "/root/db.container",
    `[Container]
Image=${recipes.postgres.tag}
Exec=postgres -c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=64MB -c min_wal_size=32MB
Environment=POSTGRES_HOST_AUTH_METHOD=trust
Volume=data:/var/lib/postgresql/data
PublishPort=5432:5432
[X-Deploy]
Health=tcp 5432
HealthyFor=0
`,
  );
  await run(h1, "agent machine drain h2; agent machine drain h3; agent deploy db.container");
  await run(h1, "agent machine undrain h2; agent machine undrain h3");
  await until("PostgreSQL is ready", async () => (await attempt(h1, `${psql} -c 'SELECT 1'`)).code === 0);
  const filler = "(SELECT string_agg(md5(n || ' ' || m), '') FROM generate_series(1, 30) m)";
  const table = `CREATE TABLE rows AS SELECT n, ${filler} AS text FROM generate_series(1, ${mib * 1024}) n`;
  // The first read sets hint bits, which would otherwise be written during a measurement.
  await run(h1, `${psql} -c "${table}" -c "VACUUM ANALYZE" -c CHECKPOINT`);
  say("size of the volume", `${await run(h1, `du -sm ${root}/db/data | cut -f1`)} MiB`);
}

async function timed(host: Host, script: string): Promise<number> {
  await run(host, "sync");
  const start = performance.now();
  await run(host, script);
  return performance.now() - start;
}

/** A move ends with its data on disk, so rsync's time includes a sync. */
async function rsyncMs(from: Host, to: Host, target: string): Promise<number> {
  const ssh = `ssh -i ${key} -o StrictHostKeyChecking=no -o LogLevel=error`;
  const copyMs = await timed(
    from,
    `rsync -aHAXS --numeric-ids -e '${ssh}' ${root}/db/data/ ${target}/.rsync/`,
  );
  const start = performance.now();
  await run(to, `sync -f ${root}`);
  const syncMs = performance.now() - start;
  await run(to, `rm -r ${root}/.rsync`);
  return copyMs + syncMs;
}

async function compare(from: Host, to: Host, title: string): Promise<void> {
  const plainMs = await rsyncMs(from, to, `rsync://${to.ip}/copy`);
  const sshMs = await rsyncMs(from, to, `${to.ip}:${root}`);
  const probe = `${process.execPath} probe.mts ${h1.ip}`;
  const script = `${probe} >downtime & start=$(date +%s%3N)
    agent volume move db/data --to ${to.name} >/dev/null; echo $(($(date +%s%3N) - start))
    sleep 2; kill $!; wait; cat downtime`;
  await run(h1, "sync");
  const [moveMs, downMs] = (await run(h1, script)).split("\n").map(Number) as [number, number];
  console.log(`\nMove ${title}`);
  const withRatio = (ms: number): string =>
    `${seconds(ms)} (the move takes ${(moveMs / ms).toFixed(2)} times that)`;
  say("  agent volume move, until the replica is healthy", seconds(moveMs));
  say("  rsync over ssh", withRatio(sshMs));
  say("  rsync to its daemon, unencrypted", withRatio(plainMs));
  say("  longest time without a login to PostgreSQL", seconds(downMs));
}

async function reportMemory(when: string): Promise<void> {
  const peak =
    "awk '/VmHWM/ { print int($2 / 1024) }' /proc/$(systemctl show --value -p MainPID argosy)/status";
  const peaks = await Promise.all(lab.hosts.map(async (host) => `${host.name} ${await run(host, peak)} MiB`));
  say(`peak memory of the agents ${when}`, peaks.join(", "));
}

async function backUp(host: Host, title: string): Promise<void> {
  for (const which of ["first", "second"]) {
    await run(host, `${psql} -c "UPDATE rows SET n = -n WHERE ctid < '(100,0)'" -c CHECKPOINT`);
    const totalMs = await timed(h1, "agent volume backup db/data");
    const { subjects } = JSON.parse((await attempt(h1, "agent backup status -o json")).stdout);
    const { method, pauseMs } = subjects.find(({ id }: { id: string }) => id === "db/data");
    say(`${which} backup ${title}: pause`, `${seconds(pauseMs)} of ${seconds(totalMs)} (${method})`);
  }
}
