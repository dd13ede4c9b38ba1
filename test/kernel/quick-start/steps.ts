/** What the operator does in scenario.ts, and what must hold on the guest afterwards. */
import type { Test } from "tap";
import { type Host, until } from "../../lab/hosts.ts";
import { recipes } from "../../lab/image-recipes.ts";
import { Steps } from "../../lab/steps.ts";
import { readQuickStart } from "../../support/drill/page.ts";
import { cheapKeyFile } from "../../support/restic-key.ts";
import { type SecurityModule, sudoUser } from "./disk.ts";
import { visit, visitDuring } from "./internet.ts";
import { guestTimeoutMs, type VirtualHost } from "./virtual-host.ts";

export interface Variant {
  readonly security: SecurityModule;
  readonly runtime: "crun" | "runc";
}

export interface World {
  readonly internet: Host;
  readonly guest: VirtualHost;
  readonly acmeDirectory: string;
}

export const siteNames = { shop: "shop.example.com", notes: "notes.example.com" };

/** The guest stays the only host. */
const [initCommand, ...deployCommands] = readQuickStart()
  .map(({ command }) => command)
  .filter((command) => !/^agent (token|join|service rebalance)/.test(command));

/** A profile that is stacked on crun's does not match. */
const containerLabels = {
  apparmor: /^containers-default-[\d.]+ \(enforce\)/,
  selinux: /:container_t:s0:c\d+,c\d+/,
};
/** Debian's SELinux policy also denies some of its own services. */
const denials = {
  apparmor: /apparmor="DENIED"/,
  selinux: /avc: +denied.* scontext=\S+:(container|spc|podman|initrc|iptables)_/,
};

const welcome = "Welcome to nginx!";
const page = "/usr/share/nginx/html/index.html";

const notesFile = `services:
  notes:
    image: ${recipes.nginx.tag}
    volumes: ["pages:/usr/share/nginx/html"]
    x-argosy: { Route: "${siteNames.notes}:80", Health: http 80 / }
volumes:
  pages:
`;

/** An `agent exec` can get another AppArmor profile than the main process, so both run this. */
const probe = `grep NoNewPrivs /proc/self/status; sleep 999 & kill $! && echo signalled; wget -qO- http://notes; cat /run/secrets/motto`;
const probeOutput = /NoNewPrivs:\s+1\n.*signalled\n.*Welcome to nginx!\n.*festina lente/;

const hardenedFile = `services:
  hardened:
    image: ${recipes.nginx.tag}
    command: [sh, -c, "trap 'echo terminated; exit' TERM; ${probe.replaceAll("$", () => "$$")}; echo probed; sleep 9999 & wait"]
    security_opt: ["no-new-privileges:true"]
    stop_signal: SIGTERM
    secrets: [motto]
secrets:
  motto: { external: true }
`;

export function quickStartSteps({ security, runtime }: Variant, world: World): Steps {
  const { internet, guest, acmeDirectory } = world;
  const { shop, notes } = siteNames;
  const steps = new Steps();

  const agent = (words: string, input = "") => guest.run(`agent ${words}`, input);
  const eventually = <Result>(what: string, probe: () => Promise<Result>) =>
    until(what, probe, { withinMs: guestTimeoutMs, everyMs: 5000 });
  const deploy = (name: string, file: string) =>
    guest.run(`mkdir -p ${name}; cd ${name}; cat >compose.yaml; agent deploy -p default`, file);
  const pids = async (pattern: string) => (await guest.exec(`pgrep ${pattern}`)).stdout.match(/\d+/g) ?? [];
  const writePage = (text: string) => agent(`exec notes -- sh -c 'cat >${page}'`, text);
  const served = (name: string, text: string) =>
    eventually(`${name} serves "${text}"`, async () => (await visit(internet, name))[0] === text);

  async function withoutFailures(t: Test, action: () => Promise<unknown>) {
    const requests = await visitDuring(internet, shop, action);
    const failed = requests.filter((result) => result !== welcome);
    t.same(failed.slice(0, 10), [], `${failed.length} of ${requests.length} requests failed`);
  }

  async function assertEnforcing(t: Test) {
    if (security === "selinux") t.equal(await guest.run("getenforce"), "Enforcing");
    else
      t.match(await guest.run("cat /sys/kernel/security/apparmor/profiles"), new RegExp(`^${runtime} `, "m"));
  }

  async function assertConfined(t: Test) {
    // ps prints "-" for a process that exits while it is read, such as an old HAProxy worker.
    const list = `ps -o pid=,label= -C nginx,haproxy | while read -r pid label; do
      if [ "$label" != - ] || [ -d /proc/$pid ]; then echo "$label"; fi
    done`;
    const labels = (await guest.run(list)).split("\n");
    t.same(
      labels.filter((label) => !containerLabels[security].test(label)),
      [],
      "the containers are confined",
    );
  }

  steps.setup("the guest is a stock host without podman", async (t) => {
    t.comment(await guest.run("echo Debian $(cat /etc/debian_version), Linux $(uname -r)"));
    // Debian's SELinux policy makes systemd-network-generator fail.
    t.match((await guest.exec("systemctl is-system-running --wait")).stdout, /running|degraded/);
    await assertEnforcing(t);
    t.match(await guest.run("cat /sys/fs/cgroup/cgroup.controllers"), /cpu .*memory .*pids/);
    t.equal((await guest.exec("command -v podman crun runc nft haproxy restic")).stdout, "");
    // podman depends on "crun | runc", so a host that has runc, as one with Docker does, keeps it.
    if (runtime === "runc") await guest.run("apt-get -q update; apt-get -qy install runc");
  });

  steps.setup("the README creates a cluster", async () => {
    await guest.run(initCommand);
  });

  steps.setup("machine add installs podman as a sudo user", async (t) => {
    t.match(await agent(`machine add ${sudoUser}@${guest.ip} --install-podman 2>&1`), "Installed podman");
    // Under Debian's SELinux policy, podman mislabels its storage if it first runs in a login shell.
    const { host, version } = JSON.parse(
      await guest.run(
        "systemd-run --quiet --wait sh -c 'podman info --format json | cat >/run/podman.json'; cat /run/podman.json",
      ),
    );
    t.comment(`podman ${version.Version}, ${host.ociRuntime.package}`);
    t.equal(host.ociRuntime.name, runtime);
    t.equal(host.security[`${security}Enabled`], true);
  });

  steps.setup("the README's deploy serves HTTPS", async (t) => {
    await agent(`ingress set --acme-directory ${acmeDirectory} --acme-roots pebble.pem`);
    let output = "";
    for (const command of deployCommands) {
      if (command.startsWith("curl https")) await served(shop, welcome);
      output = await guest.run(`export CURL_CA_BUNDLE=site-root.pem\n${command}`);
    }
    t.equal(output, welcome);
    t.match(await agent("ingress status"), /guest +serving +.*library\/haproxy/);
    await assertConfined(t);
  });

  const route = steps.add("a new route is served, and the old HAProxy workers exit", async (t) => {
    const processes = () => pids("-x haproxy");
    const [master] = await pids("--oldest -x haproxy");
    const before = await processes();
    await withoutFailures(t, async () => {
      await deploy("notes", notesFile);
      await served(notes, welcome);
    });
    await eventually("one master and one worker remain", async () => (await processes()).length === 2);
    t.same(
      (await processes()).filter((pid) => before.includes(pid)),
      [master],
      "the proxy was reloaded, not restarted",
    );
    for (let connection = 0; connection < 12; connection++) t.same(await visit(internet, notes), [welcome]);
    const list = await agent("route list");
    t.match(list, /https:\/\/notes\.example\.com +notes:80 +ready/);
    t.notMatch(list, /problem/);
  });

  steps.add("an update under load fails no request", async (t) => {
    const units = async () => (await guest.run("ps -o unit= -C nginx")).match(/^web\.shop@.*/gm) ?? [];
    const before = await units();
    t.equal(new Set(before).size, 3);
    await withoutFailures(t, async () => {
      // Each further replica would add minutes under emulation.
      await guest.run(
        "sed -i 's/replicas: 3/replicas: 1/; /image:/a\\    environment: [VERSION=2]' compose.yaml; agent deploy",
      );
      await eventually("the old replicas are gone", async () =>
        (await units()).every((unit) => !before.includes(unit)),
      );
    });
    t.match(await agent("exec web -- env"), /^VERSION=2$/m);
  });

  steps.add(
    "a container with no-new-privileges forks, signals, connects and stops",
    { needs: [route] },
    async (t) => {
      const log = () => guest.run("journalctl --sync; journalctl -o cat -u 'hardened@*'");
      await agent("secret create motto", "festina lente\n");
      await deploy("hardened", hardenedFile);
      await eventually("the main process has run the probe", async () => /probed$/m.test(await log()));
      t.match(await log(), probeOutput);
      t.match(await agent(`exec hardened -- sh -c '${probe}'`), probeOutput);
      t.match(await agent("exec --tty hardened -- tty"), "/dev/pts/");
      t.match(await agent("exec hardened -- cat /proc/self/attr/current"), containerLabels[security]);
      await agent("service remove hardened");
      await eventually(
        "the container has stopped",
        async () => (await guest.exec("pgrep -fx 'sleep 9999'")).code === 1,
      );
      t.match(await log(), /^terminated$/m);
    },
  );

  const restore = steps.add(
    "a volume is backed up and restored with restic's image",
    { needs: [route] },
    async (t) => {
      const password = "quick-start";
      await guest.run("mkdir -p /srv/backup; cat >restic.txt", password);
      await agent("recovery-key");
      await agent("backup setup /srv/backup --password-file restic.txt");
      const key = cheapKeyFile(await guest.run("cat /srv/backup/keys/*"), password);
      await guest.run(`cd /srv/backup/keys; rm ./*; cat >${key.name}`, key.text);
      await writePage("saved");
      await agent("volume backup notes/pages");
      t.match(await agent("backup status"), /notes\/pages .*freeze/);
      await writePage("overwritten");
      await served(notes, "overwritten");
      await agent("volume restore notes/pages");
      await served(notes, "saved");
      t.equal(await guest.run("cat /var/lib/argosy-volumes/notes/pages/index.html"), "saved");
      t.equal((await guest.exec("command -v haproxy restic")).stdout, "");
    },
  );

  const skip = (security !== "apparmor" || runtime !== "crun") && "quick-start/crun covers it";

  steps.add("needrestart leaves the replicas and the proxy running", { skip }, async (t) => {
    const processes = () => guest.run("pgrep -x 'nginx|haproxy'");
    const before = await processes();
    // needrestart dies of SIGPIPE if its notifier for user sessions exits early.
    await guest.run("cat >/etc/needrestart/conf.d/quiet.conf", "$nrconf{sendnotify} = 0;\n");
    // Replacing the file is what an update of the package does.
    const output =
      await guest.run(`cd /usr/lib/x86_64-linux-gnu; cp -a libc.so.6 libc.new; mv libc.new libc.so.6
      needrestart -l -r a 2>&1`);
    t.match(output, /systemctl restart .*ssh\.service/, "it restarts other services");
    t.match(output, /deferred:.*argosy-ingress.*web\.shop@/s);
    await eventually(
      "the restarted agent has its replicas",
      async () => (await guest.exec("agent exec -n web -- sh -c :")).code === 0,
    );
    t.equal(await processes(), before);
  });

  steps.add("the sites and the data return after a reboot", { needs: [restore] }, async (t) => {
    await writePage("written after the restore");
    await guest.reboot();
    await served(notes, "written after the restore");
    await served(shop, welcome);
    await assertEnforcing(t);
    await assertConfined(t);
  });

  steps.add(`${security} has denied the containers nothing`, async (t) => {
    const records = (await guest.run("cat /var/log/audit/audit.log*")).split("\n");
    t.same(
      records.filter((record) => denials[security].test(record)),
      [],
    );
  });

  return steps;
}
