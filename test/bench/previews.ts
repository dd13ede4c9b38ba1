/**
 * `npm run bench -- previews`: a deployer creates and removes many projects, as CI does for pull requests. No preview exists when a row is
 * printed, so a column that keeps growing is a leak. The last row follows --rest seconds later, when their records have expired.
 * Needs root.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { executable } from "../lab/cluster.ts";
import { diskPath } from "../lab/host-script.ts";
import { type Host, Lab } from "../lab/hosts.ts";
import { configurePodman } from "../lab/podman.ts";

const { values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    count: { type: "string", default: "200" },
    concurrency: { type: "string", default: "4" },
    servers: { type: "string", default: "1" },
    rest: { type: "string", default: "660" },
  },
});
const [count, concurrency, servers, rest] = (["count", "concurrency", "servers", "rest"] as const).map(
  (name) => {
    if (!/^[1-9]\d*$/.test(flags[name])) throw new Error(`--${name} must be a positive integer`);
    return Number(flags[name]);
  },
);

const listKeys = "agent get --prefix --keys-only /";
const listUnits = "systemctl list-units --all --plain --no-legend | cut -d' ' -f1";
const listFiles = "find /run/argosy* /var/lib/argosy* /var/lib/cni 2>/dev/null";
/** Each script prints one number. */
const columns: Record<string, string> = {
  Keys: `${listKeys} | grep -c .`,
  Units: `${listUnits} | wc -l`,
  Files: `${listFiles} | wc -l`,
  Images: "podman images --all --quiet | wc -l",
  "nft lines": "nft list ruleset | wc -l",
  "Disk, MiB": `du -scm /var/lib/argosy* ${diskPath}/containers | tail -1 | cut -f1`,
  "RssAnon, MiB":
    "awk '/^RssAnon/ { print int($2 / 1024) }' /proc/$(systemctl show -P MainPID argosy)/status",
};

const baseLayer = `set -e; mkdir -p /srv/base/bin; cp /bin/busybox /srv/base/bin
for name in httpd sleep; do ln -s busybox /srv/base/bin/$name; done
tar -C /srv/base -cf /srv/base.tar .`;

const compose = (project: string): string => `services:
  web:
    image: localhost/${project}.project/app
    command: [/bin/httpd, -f, -p, "8080", -h, /www]
    stop_grace_period: 1s
    x-argosy: { Route: "${project}.internal:8080", Health: http 8080 /, HealthyFor: 1s }
  db:
    image: localhost/${project}.project/app
    command: [/bin/sleep, 1d]
    stop_grace_period: 1s
    volumes: ["data:/data"]
    x-argosy: { HealthyFor: 1s }
volumes: { data: }
`;

/** Writes the image in the format of `docker save`. That costs less CPU time than a build, and adds no image to the host's podman. */
const preview = (project: string): string => `set -e; cd /srv/${project}
mkdir www; echo ${project} >www/index.html; tar -cf top.tar www; cp ../base.tar .
layers=$(sha256sum base.tar top.tar | awk '{ printf "%s\\"sha256:%s\\"", (NR > 1 ? "," : ""), $1 }')
echo '{"architecture":"${process.arch === "x64" ? "amd64" : process.arch}","os":"linux","config":{},"rootfs":{"type":"layers","diff_ids":['$layers']}}' >config.json
echo '[{"Config":"config.json","Layers":["base.tar","top.tar"]}]' >manifest.json
tar -cf image.tar manifest.json config.json base.tar top.tar
deployer() { agent "$@" --credentials /srv/ci.credentials; }
deployer image push localhost/${project}.project/app --archive image.tar
deployer deploy -p ${project} compose.yaml
deployer project remove ${project} --volumes --confirm ${project}
rm -r /srv/${project}`;

await using lab = await Lab.up(servers);
const [first] = lab.hosts;
await prepare();
const start = performance.now();
const titles = ["Previews", "Failed", "Seconds", "Host", ...Object.keys(columns)];
console.log(`| ${titles.join(" | ")} |\n|${"--:|".repeat(titles.length)}`);
let [started, failed] = [0, 0];
await printRows();
for (let tenth = 1; tenth <= 10; tenth++) {
  const last = Math.floor((count * tenth) / 10);
  if (last - started < concurrency && last < count) continue;
  const runPreviews = async (): Promise<void> => {
    while (started < last) await runPreview(`pr-${++started}`);
  };
  await Promise.all(Array.from({ length: concurrency }, runPreviews));
  await printRows();
}
await sleep(rest * 1000);
await printRows();
await printGroups("Keys", listKeys);
await printGroups("Units", `${listUnits} | grep -E 'argosy|pr(-|.x2d)[0-9]' || true`);
await printGroups("Files", `${listFiles} || true`);
if (failed > 0) process.exitCode = 1;

async function prepare(): Promise<void> {
  for (const host of lab.hosts) {
    configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
    host.put(process.env.AGENT ?? executable, "/usr/local/bin/agent");
  }
  await first.must(baseLayer);
  await first.must("cd /srv; agent init");
  for (const host of lab.hosts.slice(1))
    await host.must(`agent join ${await first.must("agent token create --role server")}`);
  await first.must("cd /srv; agent credentials create ci --role deployer --project 'pr-*' --delete-data");
}

async function runPreview(project: string): Promise<void> {
  first.write(`/srv/${project}/compose.yaml`, compose(project));
  const { code, stdout, stderr } = await first.exec(preview(project));
  if (code === 0) return;
  failed++;
  console.error(`${project} failed: ${(stdout + stderr).trim().split("\n").slice(-3).join("\n")}`);
}

async function printRows(): Promise<void> {
  const seconds = Math.round((performance.now() - start) / 1000);
  for (const host of lab.hosts)
    console.log(`| ${[started, failed, seconds, host.name, ...(await countsOf(host))].join(" | ")} |`);
}

async function countsOf(host: Host): Promise<string[]> {
  const counts: string[] = [];
  for (const script of Object.values(columns)) counts.push((await host.exec(script)).stdout.trim() || "-");
  return counts;
}

/** Prints the largest groups of names on the first host. Names in a group differ only in IDs and numbers. */
async function printGroups(title: string, script: string): Promise<void> {
  const names = (await first.must(script)).split("\n").filter(Boolean);
  const groups = Map.groupBy(names, (name) => name.replace(/[0-9a-f]{8,}/g, "ID").replace(/\d+/g, "N"));
  console.log(`\n${title} on ${first.name}:`);
  for (const [pattern, { length }] of [...groups].sort((a, b) => b[1].length - a[1].length).slice(0, 15))
    console.log(`${String(length).padStart(6)} ${pattern}`);
}
