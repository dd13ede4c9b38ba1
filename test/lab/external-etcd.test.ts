/** Checks each row of docs/reference/external-etcd.md on two agents whose store is Debian's etcd. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import tap, { type Test, test } from "tap";
import { etcdMissing } from "../compat/etcd.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";
import { testDirectory } from "../support/test-directory.ts";
import { installed, serviceOf } from "./agent-service.ts";
import { type Host, Lab, type Outcome, skipReason, until } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";

tap.setTimeout(600_000);

const page = readFileSync(new URL("../../docs/reference/external-etcd.md", import.meta.url), "utf8");
const rows = [...page.matchAll(/^\| (.+?) \| (`.+?) \| (.+?) \|/gm)].map(([, feature, names, result]) => ({
  feature: feature!,
  names: [...names!.matchAll(/`(.+?)`/g)].map(([, name]) => name!),
  result: result!,
}));

const cause = "the store is an external etcd (--etcd-endpoints)";

interface FullCheck {
  /** A shell command on h1. */
  readonly command: string;
  /** Shows that the command had its effect. */
  readonly output?: RegExp;
  /** A read that must succeed eventually. */
  readonly probe?: string;
  /** The command runs until the probe has succeeded. */
  readonly isServer?: boolean;
}

type Check = string | readonly [command: string, output: RegExp] | FullCheck;

function fullCheck(check: Check): FullCheck {
  if (typeof check === "string") return { command: check };
  return "command" in check ? check : { command: check[0], output: check[1] };
}

function compose(project: string, { top = "", service = "", settings = "" }): string {
  return `cat >${project}.yaml <<'END'
name: ${project}
${top}
services:
  web:
    image: localhost/box
    command: [sh, -c, "echo started; exec httpd -f -p 80 -h /data"]
    stop_grace_period: 0s
    x-argosy: { DrainFor: 0, HealthyFor: 100ms, ${settings} }
    ${service}
END
agent deploy ${project}.yaml`;
}

const planned = (parts: Parameters<typeof compose>[1]): string => `${compose("plan", parts)} --dry-run`;
const unit = (key: string): string =>
  `printf '[Service]\\nExecStart=/bin/sleep 999\\n[X-Deploy]\\n${key}\\n' >plan.service; agent deploy plan.service`;
const withVolume = { top: "volumes: { data: {} }", service: 'volumes: ["data:/data"]' };
const curl = "curl --silent --fail --noproxy '*'";

/** In the order of the table. Later rows use the projects of earlier ones. */
const checksOf = (subnet: string): Readonly<Record<string, readonly Check[]>> => ({
  Keys: [
    "agent put greeting hello",
    ["agent get greeting", /hello/],
    ["agent endpoint status", /, 3\.\d+\.\d+, /],
    ["agent user add alice:secret", /created/],
  ],
  // The advice names the external etcd, which would count as a note.
  Members: [
    [
      `agent member add new --learner --peer-urls http://127.0.0.1:4382 | grep -v '(--etcd-endpoints), so'`,
      /^ {2}etcd --name new .*--initial-cluster-state existing/,
    ],
  ],
  "Store snapshots": [["agent snapshot save store.db", /saved/]],
  "Overlay network": [["agent net check", /ok .* h2/]],
  Units: [
    [`printf '[Service]\\nExecStart=/bin/sleep 999\\n' >a.service; agent unit start a.service`, /launched/],
  ],
  Services: [
    [compose("shop", withVolume), /Release 1 is live/],
    ["agent service list", /web\.shop +1 +healthy/],
    ["agent project list", /shop .*healthy/],
    ["agent operation list", /deploy +shop +succeeded/],
  ],
  "Logs and sessions": [
    ["agent logs shop", /started/],
    "echo content >file; agent cp file web.shop:/data/file",
    ["agent exec web.shop -- cat /data/file", /content/],
    {
      command: "agent port-forward web.shop 8080:80",
      probe: `${curl} http://127.0.0.1:8080/file`,
      isServer: true,
    },
  ],
  Volumes: [
    ["agent volume export web.shop/data data.tar; tar -tf data.tar", /file/],
    ["agent volume import web.shop/data data.tar", /imported/],
    [
      "test -d /var/lib/argosy-volumes/web.shop && to=h2 || to=h1; agent volume move web.shop/data --to $to",
      /moved to/,
    ],
  ],
  Standbys: [
    {
      command: compose("wiki", { ...withVolume, top: `${withVolume.top}\nx-argosy: { Standby: 1G }` }),
      probe: `${curl} http://127.0.0.1:2379/argosy/v1/volumes/web.wiki%2Fdata | grep -q '"current"'`,
    },
    ["agent volume promote web.wiki/data", /promoted/],
  ],
  "Ingress address": [
    {
      command: `agent ingress set --address ${subnet}.200`,
      probe: `${curl} --max-time 1 http://${subnet}.200:2379/version`,
    },
  ],
  Monitoring: [
    ["agent status", /h2 +worker .* up/],
    ["agent top", /web\.shop/],
    "agent problem list",
    ["agent events", /version 1 is deployed/],
    // It exits with 1, because the lab has no authentication.
    ["agent doctor || true", /passed +versions +\S+ on 2 hosts/],
    { command: "agent ui", probe: `${curl} http://127.0.0.1:2390/ui/`, isServer: true },
  ],
  Machines: [
    ["agent machine drain h2", /is draining/],
    ["agent machine undrain h2", /accepts units/],
    `agent leave --endpoint http://${subnet}.2:2379`,
  ],
  "Image updates": [planned({ settings: "AutoUpdate: registry" }), `${planned({})} --pull`],
  "Database dumps": [planned({ ...withVolume, settings: "BackupCommand: cat /data/file" })],
  "Proxy labels": [
    planned({
      service:
        'labels: ["traefik.enable=true", "traefik.http.routers.a.rule=Host(`a.test`)", "traefik.http.services.a.loadbalancer.server.port=80"]',
    }),
  ],
  "Proxy settings": ["agent ingress set --acme-email ops@a.test"],
  Routes: [unit("Route=a.test:80"), "agent certificate renew a.test", "agent certificate ca"],
  Secrets: [
    unit("Secret=key"),
    "echo value | agent secret create key",
    "agent ingress set --address-secret key",
  ],
  "Mounted files with a relative path": [
    `touch FILE; ${planned({ service: 'volumes: ["./FILE:/file:ro"]' })}`,
  ],
  "Store access": [unit("StoreAccess=yes")],
  "Cluster images": [
    "agent image push localhost/box",
    "agent image list",
    "agent image refresh",
    `touch Dockerfile; ${compose("plan", { service: "build: ." })} --build`,
  ],
  "Registry logins": ["echo secret | agent registry login 127.0.0.1:5000 --username alice --password-stdin"],
  Backups: [
    "agent backup setup /var/backup",
    "agent volume backup web.shop/data",
    "agent volume restore web.wiki/data --at 1s",
  ],
  Alerts: ["agent alert add http://127.0.0.1:9/", "agent alert test"],
  "Joining and removing hosts": [
    "agent token create",
    `agent machine add ${subnet}.2`,
    "agent machine remove h3",
  ],
  Credentials: ["agent credentials list", "agent ca status", "agent recovery-key"],
  Upgrades: [`agent upgrade ${installed}`],
});

function resultOf({ code, stdout, stderr }: Outcome): string {
  if ((stdout + stderr).includes(cause)) return code === 0 ? "Ignored" : "Rejected";
  return code === 0 ? "Works" : "Fails for another reason";
}

/** True if the script has a command with all words of `name`, or sets the key `name`. */
function uses(script: string, name: string): boolean {
  const [first, second, ...flags] = name.replace(/[=*]$/, "").split(" ");
  return [second ? `${first} ${second}` : first!, ...flags].every((part) => script.includes(part));
}

test("every row has checks for all that it names", async (t) => {
  const checks = checksOf("");
  t.same(
    rows.map(({ feature }) => feature),
    Object.keys(checks),
  );
  for (const { feature, names } of rows) {
    const scripts = (checks[feature] ?? []).map((check) => fullCheck(check).command);
    t.same(
      names.filter((name) => !scripts.some((script) => uses(script, name))),
      [],
      feature,
    );
  }
});

const btrfsMissing = !existsSync("/usr/bin/btrfs") && "needs btrfs-progs";
const skip = notBuilt || etcdMissing || btrfsMissing || podmanSkipReason() || (await skipReason()) || false;

async function startAgent(host: Host, etcd: string): Promise<void> {
  host.put(builtExecutable, installed);
  await host.must(`chmod +x ${installed}; ln -sf ${installed} /usr/local/bin/agent`);
  await installImage(host);
  await serviceOf(host).install(host, [
    `run --name ${host.name} --data-dir /var/lib/argosy --etcd-endpoints ${etcd}`,
    `--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://${host.ip}:2379`,
  ]);
  await serviceOf(host).start(host);
}

async function run(t: Test, host: Host, check: Check, result: string): Promise<void> {
  const { command, output, probe, isServer } = fullCheck(check);
  const title = command.split("\n").at(-1)!;
  const awaitProbe = (): Promise<unknown> =>
    until(`${title} has its effect`, async () => !probe || (await host.exec(probe)).code === 0);
  if (isServer) {
    const log = join(testDirectory(t), "output");
    const server = host.spawn(command.split(" "), log);
    const code = await Promise.race([server.ended(), awaitProbe().then(() => 0)]);
    server.kill();
    t.equal(resultOf({ code, stdout: "", stderr: readFileSync(log, "utf8") }), result, title);
    return;
  }
  const outcome = await host.exec(["bash", "-e", "-o", "pipefail", "-c", `cd /srv\n${command}`]);
  t.equal(resultOf(outcome), result, title, { outcome });
  if (output) t.match(outcome.stdout + outcome.stderr, output);
  if (outcome.code === 0) await awaitProbe();
}

test("the table is right", { skip }, async (t) => {
  await using lab = await Lab.up(2);
  const h1 = lab.host(1);
  const etcd = `http://${h1.ip}:4379`;
  await h1.must(
    `systemd-run --service-type=notify etcd --data-dir /var/lib/store --listen-client-urls ${etcd} --advertise-client-urls ${etcd}`,
  );
  await h1.must(
    `ETCDCTL_API=3 etcdctl --endpoints ${etcd} put /coreos.com/network/config '{"Network":"10.244.0.0/16","Backend":{"Type":"vxlan"}}'`,
  );
  await Promise.all(lab.hosts.map((host) => startAgent(host, etcd)));
  await until("both hosts report their subnets", async () => {
    const { code, stdout } = await h1.exec(`${curl} http://127.0.0.1:2379/argosy/v1/status`);
    const status = code === 0 && JSON.parse(stdout);
    return status && status.problems.length === 0 && status.machines.length + status.subnets.length === 4;
  });

  const checks = checksOf(h1.ip.replace(/\.\d+$/, ""));
  for (const { feature, result } of rows)
    await t.test(`${feature}: ${result}`, async (t) => {
      for (const check of checks[feature] ?? []) await run(t, h1, check, result);
    });

  await t.test("the page names every command", async (t) => {
    const commands = (await h1.must("agent --help")).matchAll(/^ {2}([a-z-]+) {2,}[A-Z]/gm);
    t.same(
      [...commands].flatMap(([, name]) => (new RegExp(`\`agent ${name}[ \`]`).test(page) ? [] : name)),
      [],
    );
  });

  await t.test("a missing image gets no advice to push it", async (t) => {
    const { stderr } = await h1.exec(["bash", "-c", compose("none", {}).replace("/box", "/none")]);
    t.match(stderr, /not found on this host; build or load it with podman;/);
  });
});
