/** What happened last night: the timeline, the search of logs, logs that outlive their host, and the guides for PostgreSQL. */
import { existsSync, readFileSync } from "node:fs";
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { formCluster } from "./dashboard-cluster.ts";
import { Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, copy, passesChecks, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
const blocksOf = (path: string, language: string) =>
  read(path).match(new RegExp(`(?<=\`\`\`${language}\n).*?(?= *\`\`\`)`, "gs"))!;

const site = (script: string) => `[Service]
ExecStart=/bin/sh -c '${script}; exec busybox httpd -f -p 8080 -h /etc'
[X-Deploy]
Replicas=all
HealthyFor=200ms
DrainFor=0
`;

const application = `import http.server, psycopg2
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        connection = psycopg2.connect(open("/run/secrets/database-url").read())
        with connection, connection.cursor() as cursor:
            cursor.execute("create table if not exists visits (name text); insert into visits values (session_user) returning name")
            body = cursor.fetchone()[0].encode()
        connection.close()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
http.server.HTTPServer(("", 8000), Handler).serve_forever()
`;

const missing = ["/usr/sbin/haproxy", "/lib/systemd/systemd-journal-upload"].find(
  (path) => !existsSync(path),
);
const skip = missing ? `needs ${missing}` : ((await skipReason()) ?? (await imagesSkipReason()) ?? false);
const noPostgres17 = skip || ((await imagesSkipReason("debian-13")) ?? false);

test("last night", { skip }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, h3, outside] = lab.hosts;
  const steps = new Steps();
  /** Only the client and a user's credentials, on a machine outside the cluster. */
  const as = (user: string, words: string) =>
    run(outside, `agent ${words} --credentials ${user}.credentials`);

  steps.setup("the cluster forms", async () => {
    await formCluster({ hosts: [h1, h2, h3] }, ["server", "server"]);
    await run(
      h1,
      `for name in ann bob; do agent credentials create $name --role operator; done
      agent credentials create vera --role viewer; agent credentials create ci --role deployer --project other`,
    );
    await copy(h1, outside, "*.credentials");
  });

  steps.add("the guide changes a password without a failed request", async (t) => {
    const guide = "docs/guide/passwords.md";
    await installImages([h1], ["python", "postgres"]);
    const onH1 = "placement: { constraints: [node.hostname == h1] }";
    const file = blocksOf(guide, "yaml")[0]
      .replace(
        "image: localhost/shop",
        "image: python:3.11-slim\n    command: python /app.py\n    volumes: [./app.py:/app.py:ro]\n    stop_grace_period: 1s",
      )
      .replace("replicas: 2", `replicas: 2, ${onH1}`)
      .replace("    image: postgres:15\n", `$&    deploy: { ${onH1} }\n    x-argosy: { HealthyFor: 200ms }\n`)
      .replace("      Health: ", "      HealthyFor: 200ms\n$&");
    h1.write("/root/compose.yaml", file);
    h1.write("/root/app.py", application);
    await run(
      h1,
      `printf admin | agent secret create admin-password.shop
      printf postgresql://shop_1:first@db/shop | agent secret create database-url.shop
      agent deploy -p shop --service db`,
    );
    await until("PostgreSQL has started", async () => {
      const sql = "create role shop_1 login password 'first' in role shop; alter role shop_1 set role shop";
      return (
        (
          await attempt(
            h1,
            `agent exec -n db.shop -- sh -c 'pg_isready -h 127.0.0.1 && psql -U shop -c "$0"' "${sql}"`,
          )
        ).code === 0
      );
    });
    await run(h1, "agent deploy -p shop");
    const curl =
      "curl -sk -m 60 --noproxy '*' -w ' %{http_code}\\n' --resolve shop.internal:443:127.0.0.1 https://shop.internal";
    await until("the site responds", async () => (await attempt(h1, curl)).stdout === "shop_1 200\n");
    h1.write("/root/load", `until test -e /root/done; do ${curl}; sleep 0.2; done >/root/responses`);
    const load = run(h1, "sh load");
    const scripts = blocksOf(guide, "sh");
    await run(h1, scripts.slice(0, -1).join(""));
    h1.write("/root/compose.yaml", file.replace("python /app.py", "python -u /app.py"));
    await run(h1, "agent deploy -p shop");
    await run(h1, `${scripts.at(-1)}\ntouch done`);
    await load;
    t.same([...new Set(h1.read("/root/responses").trim().split("\n"))], ["shop_1 200", "shop_2 200"]);
    const { stdout } = await attempt(
      h1,
      "agent service rollback web.shop 1 --old-secrets --detach; agent service rollback web.shop --detach",
    );
    t.match(stdout, /the secret database-url.shop returns to an old value/);
    await run(h1, "agent project remove shop");
  });

  steps.add("the guide upgrades PostgreSQL to a new major version", { skip: noPostgres17 }, async (t) => {
    const guide = "docs/guide/postgres-upgrade.md";
    await installImages([h1], ["python", "postgres", "postgres-17"]);
    const settings = `    deploy: { placement: { constraints: [node.hostname == h1] } }
    x-argosy: { HealthyFor: 200ms, DrainFor: 0 }\n`;
    const web = "  web:\n    image: python:3.11-slim\n    command: sleep 9999\n    stop_signal: SIGKILL\n";
    const file = blocksOf(guide, "yaml")[0] + settings + web + settings;
    const inFolder = (script: string) => run(h1, `set -e; cd /root/upgrade\n${script}`);
    const psql = "agent exec db.shop -- psql -U shop -At -v ON_ERROR_STOP=1";
    const state = () =>
      inFolder(`agent exec -n -e PGPASSWORD=first db.shop -- psql -h db -U clerk -At shop \
        -c "select current_setting('server_version_num')::int / 10000, count(*), max(id) from orders"`);
    h1.write("/root/upgrade/.env", "DB_PASSWORD=admin\n");
    h1.write("/root/upgrade/compose.yaml", file);
    await inFolder(`agent deploy -p shop
      echo "create table orders (id serial); insert into orders select from generate_series(1, 1000);
        create role clerk login password 'first' in role shop" | ${psql}`);
    await run(
      outside,
      `agent exec -n db.shop --endpoint https://${h2.ip}:2379 --credentials ann.credentials -- true`,
    );
    const [live] = JSON.parse(await inFolder("agent project releases shop -o json")).releases;

    h1.write("/root/upgrade/compose.yaml", file.replace("postgres:15", "postgres:17"));
    t.match(
      await attempt(h1, "cd upgrade; agent deploy -p shop"),
      { code: 1 },
      "the image alone is not enough",
    );
    t.match(await state(), "15|1000|1000");

    const [dump, load, start, back, discard] = blocksOf(guide, "sh");
    await inFolder(dump);
    h1.write(
      "/root/upgrade/compose.yaml",
      file.replace("postgres:15", "postgres:17").replaceAll("data:", "data17:"),
    );
    await inFolder(`${load}${start}echo "insert into orders default values" | ${psql}`);
    t.match(await state(), "17|1001|1001", "with the rows, the sequence and the password");
    t.match(await inFolder("agent service list"), /web.shop .* healthy +1\/1/);

    const events = await run(h1, "agent events --since 1h");
    t.match(events, /command run in .* by ann/);
    t.notMatch(events, /command run in .* by host/, "the host of the replica does not list it again");

    await inFolder(back.replace("--to 1", `--to ${live.number}`));
    t.match(await state(), "15|1000|1000");
    t.match(await inFolder("agent service list"), /web.shop .* healthy +1\/1/, "the site is up again");
    await inFolder(discard);
    t.notMatch(await inFolder("agent volume list"), /data17/);
    t.match(await state(), "15|1000|1000");
    await run(h1, "agent project remove shop");
  });

  steps.add("a second user finds who broke a site, when and how, after a server is lost", async (t) => {
    const [receive, deploy, search] = blocksOf("examples/README.md", "console");
    await outside.must(`mkdir -p /var/log/journal/remote; systemd-run ${receive}`);
    h1.write(
      "/root/ship-logs/journal-upload.service",
      read("examples/ship-logs/journal-upload.service")
        .replace("logs.internal", outside.ip)
        .concat("HealthyFor=200ms\n"),
    );
    await run(h1, deploy);
    await passesChecks(h1);
    const deployAs = (user: string, script: string) => {
      outside.write("/root/site.service", site(script));
      return as(user, `deploy -p blog site.service --endpoint https://${h3.ip}:2379`);
    };
    await deployAs("bob", "echo started");
    const before = new Date().toISOString();
    await deployAs(
      "ann",
      'echo "FATAL: Über-table is missing on $$(hostname)"; test "$$(hostname)" != h2 || { seq 11999; echo "\\x1b[31mred\\x1b[0m alert"; }',
    );
    const shipped = () => attempt(outside, search.replace("shop@", "blog@"));
    await until("h3's line has been shipped", async () => (await shipped()).stdout.includes("missing on h3"));
    await as("bob", `events --endpoint https://${h3.ip}:2379`);
    await h3.powerOff();

    const events = await until("the lost server is in the timeline", async () => {
      const { stdout } = await attempt(
        outside,
        `agent events --since ${before} -o json --credentials bob.credentials`,
      );
      return (
        stdout.includes("problem: host h3 is down") &&
        stdout
          .trim()
          .split("\n")
          .map((line) => JSON.parse(line))
      );
    });
    const change = events.find(({ kind }) => kind === "change");
    t.match(change, { user: "ann", service: "site.blog", message: "deploy of version 2 started by ann" });
    const period = `--since ${new Date(change.time).toISOString()} --until 0s`;
    const lines = await as("bob", `logs -p blog ${period} --grep 'fatal: über'`);
    t.same(lines.match(/missing on h\d/g).sort(), ["missing on h1", "missing on h2"]);
    t.equal(await as("bob", `logs site.blog ${period}`).then((text) => text.split("\n").length), 12_002);
    t.match(await as("bob", "logs site.blog --grep 'red alert'"), /h2 \| red alert$/m, "a line with colours");
    t.match((await shipped()).stdout, "missing on h3", "the lost host's line");

    t.match(
      await run(h1, "agent events --since 1h"),
      "credentials vera with the role viewer created by root",
    );
    t.notMatch(await as("vera", "events --since 1h"), "credentials", "a viewer sees no admin's entries");
    t.equal(await as("ci", "events --since 1h"), "", "a deployer sees only its projects");
    t.match(await attempt(h1, "agent events -p blgo"), { code: /^[1-9]/, stderr: "blgo" }, "a wrong name");
    await as("ann", "project remove blog");
    t.match(await as("bob", "logs site --grep FATAL"), "missing on h2", "a removed service");
  });

  await steps.run(t);
});
