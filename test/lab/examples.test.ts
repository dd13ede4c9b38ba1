/** Deploys each application in examples/ with the commands of its README, uses it, and deploys an edit. */
import { cpSync, existsSync, globSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import tap, { test } from "tap";
import { parse } from "yaml";
import { skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { importImage } from "./podman.ts";
import { passesChecks, run } from "./secured-hosts.ts";
import { allowSsh, sshdSkipReason } from "./sshd.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const page = fileURLToPath(new URL("../../examples/README.md", import.meta.url));
const [preparation, ...scripts] = readFileSync(page, "utf8").match(/(?<=```sh\n).*?(?=```)/gs)!;
const examples = ["notes", "prometheus", "wordpress"] as const;
/** failover.test.ts and failover-redis.test.ts run these on three hosts. */
const clustered = ["postgres-ha", "redis-ha"];
type Example = (typeof examples)[number];

const scriptOf = (name: Example): string => scripts.find((text) => text.includes(` ${name}/compose.yaml`))!;

const ciSetup = scripts.find((text) => text.includes("--role deployer"))!;

const tunnelSetup = scripts.find((text) => text.includes("tunnel/compose.yaml"))!;

/** Stands for cloudflared and Cloudflare's servers: it needs its token, and forwards port 8443 with the headers of an HTTPS request. */
const tunnelStandIn = `import http.client, http.server, os
assert open(os.environ["TUNNEL_TOKEN_FILE"]).read().strip() == "the token"
class Edge(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        chain = [self.headers["X-Forwarded-For"], self.client_address[0]]
        headers = {"Host": self.headers["Host"], "X-Forwarded-Proto": "https", "X-Forwarded-For": ",".join(filter(None, chain))}
        origin = http.client.HTTPConnection("127.0.0.1", 80)
        origin.request("GET", self.path, headers=headers)
        response = origin.getresponse()
        self.send_response(response.status)
        self.end_headers()
        self.wfile.write(response.read())
http.server.HTTPServer(("", 8443), Edge).serve_forever()
`;

test("every example is covered", async (t) => {
  t.same(
    [...new Set(globSync("*/*", { cwd: dirname(page) }).map(dirname))].sort(),
    [...examples, ...clustered, "ci", "ship-logs", "tunnel"].sort(),
  );
  t.same(scripts, [...examples.map(scriptOf), tunnelSetup, ciSetup]);
});

const skip = existsSync("/usr/sbin/haproxy")
  ? ((await skipReason()) ?? (await imagesSkipReason()) ?? sshdSkipReason ?? false)
  : "needs /usr/sbin/haproxy (package haproxy)";

test("examples", { skip }, async (t) => {
  await using lab = await Lab.up(1);
  const [h1] = lab.hosts;
  const steps = new Steps();

  // A lab host has no cgroups to give to the containers of a build.
  const shell = (script: string) => run(h1, `export BUILDAH_ISOLATION=chroot no_proxy='*'\n${script}`);
  const curl = (words: string) => shell(`curl -sS --max-time 120 --cacert ca.pem ${words}`);
  const redeploy = (name: Example) => shell(/^agent deploy .*/m.exec(scriptOf(name))![0]);
  const edit = (path: string, from: string, to: string) =>
    h1.write(`/root/${path}`, h1.read(`/root/${path}`).replace(from, to));

  steps.setup("the cluster forms", async () => {
    await h1.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
    h1.write(
      "/etc/containers/registries.conf.d/lab.conf",
      '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
    );
    await installImages([h1], ["python", "postgres", "prometheus", "mariadb", "wordpress"]);
    cpSync(dirname(page), `${h1.root}/root`, { recursive: true });
    await shell(`agent init\n${preparation}`);
  });

  const notes = steps.add("notes keeps its rows through a migration and new code", async (t) => {
    t.match(await shell(scriptOf("notes")), 'added\n[{"id":1,"text":"hello"}]');
    await passesChecks(h1);
    h1.write("/root/notes/app/migrations/002-done.sql", "alter table notes add done boolean default false;");
    edit("notes/app/web.py", '"added', '"stored');
    await redeploy("notes");
    t.same(JSON.parse(await curl("https://notes.internal")), [{ id: 1, text: "hello", done: false }]);
    await until("the old replicas have stopped", async () => {
      const { replicas } = JSON.parse(await shell("agent service status web -o json"));
      return replicas.length === 2;
    });
    t.equal(await curl("https://notes.internal -d text=again"), "stored");
  });

  steps.add("Prometheus scrapes each replica, and keeps its data", { needs: [notes] }, async (t) => {
    const url = "https://prometheus.internal/api/v1/query";
    const query = async (text: string) =>
      JSON.parse(await curl(`-u "$(cat login.txt)" ${url} -d 'query=${text}'`)).data.result[0]?.value[1];
    const scraped = (job: string) =>
      until(`${job} has two targets`, async () => (await query(`sum(up{job="${job}"})`)) === "2");

    await shell(scriptOf("prometheus"));
    t.match(await curl(`-i ${url}`), /^HTTP\S+ 401/);
    await scraped("notes");
    await passesChecks(h1);
    t.equal(await query("sum(notes_added_total)"), "1");
    edit("prometheus/prometheus.yml", "job_name: notes", "job_name: renamed");
    await redeploy("prometheus");
    await scraped("renamed");
    t.equal(await query('sum(max_over_time(up{job="notes"}[1h]))'), "2");
  });

  steps.add("WordPress installs, and a second replica has the same site", async (t) => {
    await shell(scriptOf("wordpress"));
    const form = "weblog_title=Harbour&user_name=a&admin_password=b&admin_password2=b&admin_email=a@b.test";
    t.match(await curl(`'https://blog.internal/wp-admin/install.php?step=2' -d '${form}'`), "Success!");
    await passesChecks(h1);
    await shell("agent exec -n wordpress -- sh -c 'echo kept >wp-content/uploads/file.txt'");
    edit("wordpress/compose.yaml", "    depends_on:", "    scale: 2\n    depends_on:");
    await redeploy("wordpress");
    t.match(await curl("https://blog.internal/wp-login.php"), /<title>.*Harbour/);
    const second = "http://wordpress-2/wp-content/uploads/file.txt";
    t.equal(await shell(`agent exec -n db.blog -- wget -qO- ${second}`), "kept");
  });

  steps.add(
    "a tunnel serves a route without a loop, and keeps the client's address",
    { needs: [notes] },
    async (t) => {
      const { image } = parse(h1.read("/root/tunnel/compose.yaml")).services.cloudflared;
      h1.write("/root/edge/edge.py", tunnelStandIn);
      h1.write(
        "/root/edge/Dockerfile",
        'FROM python:3.11-slim\nCOPY edge.py /\nUSER 65532:65532\nSTOPSIGNAL SIGKILL\nENTRYPOINT ["python3", "/edge.py"]\n',
      );
      await shell(
        `podman build -q --pull=never --network=host -t ${image} edge; echo the token >tunnel-token.txt\n${tunnelSetup}`,
      );
      const visit = () =>
        curl(
          `-i --interface ${h1.ip} -H 'Host: notes.internal' -H 'X-Forwarded-For: 192.0.2.66' 'http://${h1.ip}:8443/'`,
        );
      t.match(await visit(), /^HTTP\S+ 200.*hello/s);
      await until("the access log names the visitor", async () =>
        (await shell("agent logs argosy-ingress")).includes(`${h1.ip} GET http`),
      );
      await shell("agent ingress set --reset");
      await until("without the setting, the proxy redirects", async () => /^HTTP\S+ 308/.test(await visit()));
      await shell("agent project remove tunnel");
    },
  );

  steps.add("the CI workflow deploys, previews and cleans up as a deployer", async (t) => {
    await importImage(h1);
    await shell(`podman tag localhost/box docker.io/library/busybox:1.35\n${ciSetup}
      mkdir /root/backups; agent recovery-key >/dev/null; RESTIC_PASSWORD=any agent backup setup /root/backups`);
    const { jobs } = parse(h1.read("/root/ci/workflow.yml"));
    const as = (user: string, script: string) =>
      shell(
        `export AGENT_CREDENTIALS_DATA="$(cat ${user}.credentials)" PROJECT=pr-7 API_KEY=k; cd ci\n${script}`,
      );
    await allowSsh(h1, h1);
    await shell("mv .ssh runner-secrets");
    // The jobs run with this group, for which the client port is closed.
    const runner = "setpriv --regid 4242 --clear-groups";
    await h1.must("nft -f -", {
      input:
        "table inet ci { chain output { type filter hook output priority 0; meta skgid 4242 tcp dport 2379 reject; }; }\n",
    });
    const runJob = (name: string, user: string, knownHosts = "$(cat ~/runner-secrets/known_hosts)") => {
      h1.write(
        "/root/job.sh",
        jobs[name].steps
          .slice(-2)
          .map((step) => step.run)
          .join(""),
      );
      const secrets = `SSH_KEY="$(cat ~/${user}.key)" SSH_KNOWN_HOSTS="${knownHosts}"`;
      return as(user, `rm -rf ~/.ssh; ${secrets} ${runner} bash -e ~/job.sh`);
    };
    await t.rejects(as("ci", `AGENT_SSH=none ${runner} agent service list`), /refused/i);
    await t.rejects(
      runJob("cleanup", "previews", `${h1.ip} $(cat ~/runner-secrets/id_ed25519.pub)`),
      /host key/i,
    );
    edit("ci/compose.yaml", "x-argosy:", "x-argosy:\n      HealthyFor: 200ms\n      DrainFor: 0");
    edit("ci/compose.yaml", "\n  data:", "\n  data: { x-argosy: { Sharing: shared } }");
    await runJob("production", "ci");
    await runJob("preview", "previews");
    t.equal(await curl("--resolve pr-7.internal:443:127.0.0.1 https://pr-7.internal"), "Hello");
    await passesChecks(h1);
    t.match(await as("ci", "agent backup run"), "site.shop/data");
    t.match(await as("previews", "agent project status pr-7 -o json"), "expiresAt");
    await t.rejects(
      as("previews", "agent service scale site 17"),
      /the budget of these credentials is 4 CPUs/,
    );
    const filter = await h1.must("nft list table inet argosy-isolation");
    t.match(filter, /ip saddr @ip_no_link_local ip daddr 169\.254\.0\.0\/16 .*reject/);
    const { replicas } = JSON.parse(await as("previews", "agent service status site -o json"));
    t.match(/set ip_no_link_local {[^}]*}/.exec(filter)![0], replicas[0].address);
    t.equal(await as("previews", "agent exec -n site -- cat /run/secrets/api-key"), "k");
    t.equal(
      await as("previews", "agent service run --no-volumes site -- sh -c 'echo ran' </dev/null"),
      "ran",
    );
    const lists = ["service", "volume", "secret", "route", "image"].map((noun) => `agent ${noun} list`);
    const seen = await as("previews", [...lists, "agent events", "agent logs site"].join("\n"));
    t.match(seen, "site.pr-7/data");
    t.notMatch(seen, /shop|notes|blog/);
    for (const command of ["logs site.shop", "logs shop", "exec -n site.shop -- true"])
      await t.rejects(as("previews", `agent ${command}`), /not found in pr-\*/, command);
    // No driver has the major number 60. The link makes the volume a copy of the image's /dev.
    h1.write(
      "/root/ci/devices.yaml",
      "services: {disk: {build: devices, command: sleep 600, stop_signal: SIGKILL, mem_limit: 64m, cpus: 0.25, x-argosy: {HealthyFor: 200ms, DrainFor: 0}, volumes: [d:/d]}}\nvolumes: {d: {}}\n",
    );
    await shell("mkdir ci/devices");
    h1.write("/root/ci/devices/Dockerfile", "FROM localhost/box\nADD root.tar /\n");
    for (const files of ["mkdir dev; mknod dev/disk b 60 0; ln -s dev d", "mkdir d; mknod d/disk b 60 0"]) {
      await shell(`cd $(mktemp -d); ${files}; tar -cf /root/ci/devices/root.tar *`);
      await t.rejects(
        as("previews", "agent deploy -p pr-7 --build devices.yaml"),
        /the image has device files/,
        files,
      );
    }
    await shell(`cd ci; agent service remove disk.pr-7; agent deploy -p pr-7 --build devices.yaml`);
    await t.rejects(as("previews", "agent exec -n disk -- true"), /cannot enter .* has device files/);
    const open = "agent exec -n disk -- cat /d/disk";
    await t.rejects(shell(open), /No such device/, "an operator's image may have device files");
    h1.write("/root/ci/devices/Dockerfile", "FROM localhost/box\nENV CLEAN=1\n");
    await as("previews", "agent deploy -p pr-7 --build devices.yaml");
    await t.rejects(shell("cd ci; agent deploy -p pr-7 devices.yaml"), /a deployer built .* add --build/);
    await t.rejects(as("previews", open), /Permission denied/, "the copy in the volume is useless");
    await t.rejects(as("ci", "agent project remove shop --volumes --confirm shop"), /--delete-data/);
    t.match(await as("ci", "agent service list"), "site.shop");
    await runJob("cleanup", "previews");
    await runJob("cleanup", "previews");
    for (const name of ["site", "disk"]) await as("previews", `agent image remove pr-7.project/pr-7-${name}`);
    await shell("agent image remove pr-7-disk:latest");
    t.notMatch(await shell(lists.join("\n")), "pr-7");
  });

  await steps.run(t);
});
