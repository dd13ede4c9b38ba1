/**
 * The first month of an application, as docs/guide/operations.md describes it. Every command runs on the laptop (laptop.ts), which is
 * outside the cluster. The other hosts have only sshd, podman and the public images.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import tap, { test } from "tap";
import { noBrowser, openPage } from "../support/browser.ts";
import { writeNextRelease } from "../support/next-release.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { skipReason } from "./cluster.ts";
import { browserOn } from "./dashboard-cluster.ts";
import { buildToken, djangoSkipReason, writeDjangoSite } from "./django.ts";
import { Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { laptopSkipReason, setUpLaptop, withClient } from "./laptop.ts";
import { s3SkipReason, startS3, useCheapKeysInBucket } from "./s3.ts";
import { call, passesChecks, run } from "./secured-hosts.ts";
import { allowSsh, sshCounts, sshdSkipReason } from "./sshd.ts";
import { Steps } from "./steps.ts";
import { clearLog, requestsOn } from "./traffic.ts";

tap.setTimeout(1_800_000);

const files = {
  "shop/app/orders.sql": "create table orders (item text); insert into orders values ('anchor');\n",
  "webhook.cjs": `require("http").createServer((request, response) => {
    request.on("data", (chunk) => require("fs").appendFileSync("/root/alerts", chunk));
    request.on("end", () => { require("fs").appendFileSync("/root/alerts", "\\n"); response.end(); });
  }).listen(9000)`,
  alerts: "",
};

/** A command that waits for `condition`, and fails after four minutes. */
const shellUntil = (condition: string): string =>
  `sh -c 'for i in $(seq 800); do ${condition} && exit; sleep 0.3; done; exit 1'`;

async function missingRequirement() {
  if (!existsSync("/usr/sbin/haproxy")) return "needs /usr/sbin/haproxy (package haproxy)";
  return (
    laptopSkipReason ??
    sshdSkipReason ??
    s3SkipReason() ??
    (await skipReason()) ??
    (await imagesSkipReason()) ??
    (await djangoSkipReason()) ??
    noBrowser
  );
}

test("a month without a login on a host", { skip: await missingRequirement() }, async (t) => {
  await using lab = await Lab.up(5);
  const [h1, h2, h3, h4, laptop] = lab.hosts;
  const servers = [h1, h2, h3];
  const steps = new Steps();

  const attempt = (script: string, input = "") => laptop.exec(withClient(script), { input });
  const sh = async (script: string, input = "") => (await laptop.must(withClient(script), { input })).trim();
  const json = async (words: string) => JSON.parse(await sh(`agent ${words} -o json`));
  const orders = () => sh("agent exec db.shop -- psql -Atc 'select * from orders'");
  const fetch = (site: string, path: string, host = h2) =>
    attempt(`curl -fsS -m 10 --cacert ca.pem --connect-to ::${host.ip}: https://${site}.internal${path}`);
  const served = (site: string, text: string) =>
    until(`every server serves ${text} for ${site}`, async () => {
      const responses = await Promise.all(servers.map((host) => fetch(site, "/motd.txt", host)));
      return responses.every(({ stdout }) => stdout === text);
    });
  const alerts = () => laptop.read("/root/alerts").split("\n").slice(0, -1);
  const alerted = (pattern: RegExp) =>
    until(`an alert matches ${pattern}`, () => alerts().find((line) => pattern.test(line)), { everyMs: 500 });
  const service = (name: string) => call(h1, `/argosy/v1/services/${name}`);
  const healthy = (name: string) =>
    until(`${name} is healthy`, async () => (await service(name)).status === "healthy", { everyMs: 500 });
  const printed = (file: string, text: string) =>
    until(
      `${file} contains ${text}`,
      () => existsSync(`${laptop.root}/root/${file}`) && laptop.read(`/root/${file}`).includes(text),
    );

  /** PostgreSQL opens its port before it accepts connections, and after a restore it first replays its log. */
  const ready = async (name: string) => {
    await healthy(name);
    await sh(`agent exec ${name} -- ${shellUntil("pg_isready")}`);
  };

  steps.setup("prepare the machines", async () => {
    await installImages(lab.hosts, ["postgres", "restic"]);
    await installImages([laptop], ["python"]);
    await writeDjangoSite(laptop, "/root/shop");
    for (const [name, text] of Object.entries(files)) laptop.write(`/root/${name}`, text);
    // No resolver listens there, so no query leaves the lab.
    for (const host of lab.hosts)
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
    await Promise.all([setUpLaptop(laptop), ...[...servers, h4].map((host) => allowSsh(laptop, host))]);
  });

  /** Runs the script, and counts its logins to each server and the connections that it forwards. */
  const counted = async (script: string) => {
    const before = servers.map(sshCounts);
    const output = await sh(script);
    const added = (field: string) => servers.map((host, at) => sshCounts(host)[field] - before[at][field]);
    return { output, logins: added("logins"), connections: added("connections").reduce((a, b) => a + b) };
  };

  steps.setup("three hosts serve Django on HTTPS after the README's four commands", async (t) => {
    const readme = readFileSync(join(import.meta.dirname, "../../README.md"), "utf8");
    const [init, second, third, deploy] = /^agent init --host.*?```/ms.exec(readme)[0].split("\n");
    // As on Windows. The later steps share their logins.
    laptop.write("/root/.ssh/config", "ControlMaster no\n");
    t.same((await counted(init)).logins, [1, 0, 0]);
    t.same((await counted(second)).logins, [1, 1, 0]);
    t.same((await counted(third)).logins, [1, 0, 1]);
    const { output, logins, connections } = await counted(`cd shop; ${deploy}`);
    t.match(output, "https://shop.internal");
    t.same(logins, [1, 0, 0]);
    t.ok(connections > 0 && connections <= 4, `the deploy used ${connections} connections`);
    t.match(await counted("agent exec web -- cat /app/token-length"), {
      output: `${buildToken.length}`,
      logins: [1, 0, 0],
    });
    await until("no ssh is left", async () => (await laptop.exec("pgrep -x ssh")).code === 1);
    await sh("rm .ssh/config");
    t.match(await counted(init), { output: /already a server/, logins: [1, 0, 0] });

    await sh("agent certificate ca >ca.pem");
    await served("shop", "open\n");
    t.match(await attempt(`curl -km 10 https://${h1.ip}:2379`), { code: 7 }, "the API's port is closed");
    t.equal((await fetch("shop", "/users")).stdout, "0 users", "the migration has run");
    t.match(await sh("agent exec web -- python -m django check --deploy"), "no issues");
    t.notMatch(await sh("agent secret list"), "token", "the build secret stays on the laptop");
    await passesChecks(...servers);
    await sh("agent status --check-all");
  });

  steps.add("open the dashboard", { skip: onlyInLongRuns }, async (t) => {
    laptop.spawn(withClient("echo $$ >ui.pid; exec argosy ui >ui"), laptop.consolePath);
    await printed("ui", "login=");
    await using browser = await browserOn(laptop);
    const { page, errors } = await openPage(browser);
    await page.goto(/http:\S+login=\S+/.exec(laptop.read("/root/ui"))[0]);
    await page.locator('a[href*="web.shop"]').first().click();
    await page.getByText("shop.internal").first().waitFor();
    t.same(errors, []);
    await sh("kill $(cat ui.pid)");
  });

  steps.setup("add a worker and a webhook", async (t) => {
    await sh(`agent machine add root@${h4.ip}`);
    t.same((await json("status")).hosts.map(({ name, role }) => `${name} ${role}`).sort(), [
      "h1 server",
      "h2 server",
      "h3 server",
      "h4 worker",
    ]);
    laptop.spawn(`exec ${process.execPath} /root/webhook.cjs`, laptop.consolePath);
    await sh(`agent alert add http://${laptop.ip}:9000/hook`);
  });

  steps.setup("migrate", async (t) => {
    await ready("db.shop");
    const migration = await sh("agent service run web -- cat /app/orders.sql");
    t.equal(`${migration}\n`, files["shop/app/orders.sql"], "a one-off replica has the built image");
    const psql = `sh -c 'PGPASSWORD=$(cat /run/secrets/password) exec psql -h db -v ON_ERROR_STOP=1'`;
    t.match(await attempt(`agent service run db -- ${psql}`), {
      code: 125,
      stderr: /only one writer/,
    });
    t.match(await sh(`agent service run db --no-volumes -- ${psql}`, migration), "INSERT 0 1");
    t.equal(await orders(), "anchor");
    await sh("agent volume move db.shop/data --to h4");
    await ready("db.shop");
  });

  steps.add("a command works as soon as sshd allows forwarding again", async (t) => {
    const editKeys = (script: string) =>
      Promise.all(
        [...servers, h4].map((host) => host.must(`sed -i '${script}' /etc/lab-sshd/authorized_keys`)),
      );
    await editKeys("s/^/no-port-forwarding /");
    await attempt("for socket in /tmp/argosy-ssh-0/*; do ssh -S $socket -O stop host || true; done");
    t.match((await attempt("agent project list")).stderr, "AllowTcpForwarding");
    await editKeys("s/^no-port-forwarding //");
    t.match(await sh("agent project list"), "shop");
  });

  steps.add("open psql, on a terminal, in a pipe and through a forwarded port", async (t) => {
    const typed = "select item from orders;\n\\! stty size\n\\q\n";
    const onTerminal = `script -qec 'stty rows 31 cols 97; agent exec db -- psql -P pager=off' /dev/null`;
    const session = `mkfifo keys; ${onTerminal} <>keys >screen &
      ${shellUntil("grep -q postgres=# screen")}; cat >keys; wait $!; cat screen`;
    t.match(await sh(session, typed), /anchor.*31 97\r\n/s);
    await sh("agent exec db -- pg_dump -Fc >dump");
    t.match(await sh("agent exec db -- pg_restore -f - <dump"), /COPY public.orders.*\nanchor/);
    t.match(await attempt("agent exec db -- psql -c oops"), { code: 1, stderr: /syntax error/ });
    t.match(await attempt("agent exec db -- oops"), { code: 127, stderr: /not found/ });
    t.match(await sh("agent exec db -u postgres -- id"), "uid=999(postgres)");
    t.match(await sh("agent exec web -- id"), "uid=1000(app)");

    const local =
      "podman run --rm --network=host -e PGPASSWORD='correct horse' docker.io/library/postgres:15";
    const forward = `agent port-forward db 5432 >forward & trap "kill $!" EXIT
      ${shellUntil("grep -q Forwarding forward")}
      ${local} psql -h 127.0.0.1 -U postgres -Atc 'select * from orders'`;
    t.equal(await sh(forward), "anchor");
    const listen = `echo inside | nc -l -p 7 127.0.0.1 & ${shellUntil("netstat -ltn | grep -w 7")}; wait $!`;
    const listener = attempt("agent exec db -- sh >listener", listen);
    await printed("listener", "LISTEN");
    const onLoopback = `agent port-forward db 7007:7 >loopback & trap "kill $!" EXIT
      ${shellUntil("grep -q Forwarding loopback")}
      timeout 240 bash -c 'head -n 1 </dev/tcp/127.0.0.1/7007'`;
    t.equal(await sh(onLoopback), "inside");
    t.match(await listener, { code: 0 });
  });

  steps.add("a session ends with its credentials", async (t) => {
    await sh("for role in viewer operator; do agent credentials create $role --role $role; done");
    t.match(await attempt("agent exec db --credentials viewer.credentials -- true"), { code: 125 });
    const session = attempt(
      "agent exec db --credentials operator.credentials -- sh -c 'echo $$; exec sleep 4242' >pid",
    );
    await printed("pid", "\n");
    await sh("agent credentials revoke operator");
    t.match(await session, { code: 125, stderr: /revoked/ });
    await sh(`agent exec db -- ${shellUntil(`test ! -e /proc/${laptop.read("/root/pid").trim()}/exe`)}`);
    t.match(await run(h1, "journalctl -u argosy -o cat | grep 4242"), /operator.*session exec.*db\.shop@/);
  });

  steps.add("change a configuration file", async () => {
    await sh("echo sale >shop/motd.txt; agent deploy -p shop shop/compose.yaml");
    await served("shop", "sale\n");
  });

  steps.add("see its usage", async (t) => {
    const screen = await until(
      "the database's usage is known",
      async () => {
        const text = await sh("agent top");
        return /^db\.shop .* \d+M /m.test(text) && text;
      },
      { everyMs: 2000 },
    );
    t.match(screen, /^h4 .*\d+%/m);
  });

  const backup = steps.add("back up", async (t) => {
    const { url, accessKey, secretKey } = await startS3(laptop);
    const keys = `AWS_ACCESS_KEY_ID=${accessKey} AWS_SECRET_ACCESS_KEY=${secretKey}`;
    await sh("agent recovery-key");
    await sh(`${keys} agent backup setup s3:${url}/argosy --password-file shop/password.txt`);
    await useCheapKeysInBucket(laptop, "argosy", laptop.read("/root/shop/password.txt"));
    await sh("agent backup run");
    t.match(await sh("agent backup list db.shop/data"), "db.shop/data");
  });

  const loss = steps.add("lose the database's host, and restore", { needs: [backup] }, async (t) => {
    const session = attempt("agent exec db.shop -- sh -c 'echo runs; exec sleep 4343' >session");
    await printed("session", "runs");
    t.same(alerts(), [], "deploys, moves, backups and one-off replicas send no alert");
    await h4.powerOff();
    t.match(await session, { code: 125, stderr: /lost the connection to h4/ });
    await alerted(/"firing":\[[^\]]*host:h4/);
    t.equal(alerts().length, 1, "one lost host is one message");
    await sh("agent volume restore db.shop/data");
    await ready("db.shop");
    t.equal(await orders(), "anchor");
    await sh("agent machine remove h4 --force");
  });

  steps.add("upgrade the cluster", { skip: onlyInLongRuns, needs: [loss] }, async (t) => {
    await healthy("web.shop");
    const version = writeNextRelease(`${laptop.root}/root/next`);
    const started = () => sh("agent exec db.shop -- psql -Atc 'select pg_postmaster_start_time()'");
    const before = await started();
    clearLog(laptop);
    const words = `/var/traffic.log shop.internal h1,h2 ${servers.map(({ ip }) => ip).join(" ")}`;
    const program = `${process.execPath} ${join(import.meta.dirname, "https-client.ts")}`;
    const client = laptop.spawn(
      `NODE_EXTRA_CA_CERTS=/root/ca.pem exec ${program} ${words}`,
      laptop.consolePath,
    );
    await requestsOn(laptop, 0, 0);
    const from = Date.now();
    await sh("agent upgrade next");
    const requests = await requestsOn(laptop, from, Date.now());
    client.kill("SIGKILL");
    t.same(
      requests.filter(({ error }) => error).slice(0, 5),
      [],
      `none of ${requests.length} requests failed`,
    );
    t.same(
      (await json("status")).hosts.map((host) => host.version),
      [version, version, version],
    );
    t.equal(await started(), before, "the database kept running");
  });

  steps.add("receive the end of the alert", { skip: onlyInLongRuns, needs: [loss] }, () =>
    alerted(/"resolved":\[[^\]]*host:h4/),
  );

  steps.add("remove everything", async (t) => {
    // The lost host has a copy of the volume.
    await sh("agent project remove shop --volumes --forget --confirm shop; agent image prune");
    for (const kind of ["service", "volume", "route", "secret"]) {
      const list = await json(`${kind} list`);
      t.strictSame(list[`${kind}s`] ?? list, [], `no ${kind} is left`);
    }
  });

  steps.add("reset a server over ssh", async (t) => {
    t.match(await attempt(`agent machine remove h3 --reset --host root@${h2.ip}`), {
      code: 1,
      stderr: /does not run the agent of h3/,
    });
    t.match(await sh("agent machine remove h3 --reset"), /Removed h3 from .*, and reset it/);
    t.notOk((await json("status")).hosts.some(({ name }) => name === "h3"));
    t.not((await h3.exec("systemctl is-active argosy")).code, 0);
  });

  await steps.run(t);
});
