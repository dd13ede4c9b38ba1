/**
 * HTTPS routes, with HAProxy and with Pebble as the CA. The README's commands make h1 to h3 a cluster, of which h2 runs Debian 13. h4 is
 * the CA and the clients. h5 joins later as a worker, and has no haproxy but its image.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import tap, { type Test, test } from "tap";
import { readQuickStart } from "../support/drill/page.ts";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, type Spawned, stockRootSkipReason, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, call, passesChecks, run, statusOf } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";
import { clearLog, requestsOn } from "./traffic.ts";

tap.setTimeout(1_200_000);

const program = (name: string) => `${process.execPath} ${join(import.meta.dirname, name)}`;
const names = ["shop", "app", "new", "late", "short"].map((name) => `${name}.example.com`);
const roots = "/root/roots.pem";

const appFile = (version: string, ...routes: string[]) => `[Service]
ExecStart=${program("https-server.ts")} ${version}
TimeoutStopSec=200ms
[X-Deploy]
Replicas=2
Health=http 8080 /
HealthyFor=500ms
Deadline=${version === "broken" ? "5s" : "3m"}
DrainFor=10m
${["app.example.com:8080", ...routes].map((route) => `Route=${route}`).join("\n")}
`;

async function missingRequirement() {
  const missing = ["/usr/sbin/haproxy", "/usr/bin/pebble"].find((path) => !existsSync(path));
  if (missing) return `needs ${missing} (packages haproxy and pebble)`;
  return (await skipReason()) ?? (await imagesSkipReason()) ?? (await stockRootSkipReason());
}

test("HTTPS routes", { skip: await missingRequirement() }, async (t) => {
  await using lab = await Lab.up(5, { systems: { 2: "debian-13" } });
  const [h1, h2, h3, outside, worker] = lab.hosts;
  const servers = [h1, h2, h3];
  const steps = new Steps();
  let client: Spawned | undefined;
  let routes: string[] = [];

  const agent = (words: string) =>
    run(
      servers.find(({ on }) => on),
      `agent ${words}`,
    );
  const curl = (host: Host, url: string, flags = "") =>
    attempt(outside, `curl -sS -m 20 --cacert ${roots} --connect-to ::${host.ip}: ${flags} '${url}'`);
  const status = async (host: Host, url: string, flags = "") =>
    (await curl(host, url, `-o /dev/null -w '%{http_code}' ${flags}`)).stdout;
  const serialOn = async (host: Host, name: string) =>
    /Serial Number:(\S+)/.exec(
      (await curl(host, `https://${name}`, "-o /dev/null -w '%{certs}'")).stdout,
    )?.[1];
  const served = (hosts: Host[], url: string) =>
    Promise.all(
      hosts.map((host) =>
        until(`${host.name} serves ${url}`, async () => (await status(host, url)) === "200"),
      ),
    );
  const replicas = async () => (await call(h1, "/argosy/v1/services/app.p")).replicas;
  const drained = () => until("no replica drains", async () => (await replicas()).length === 2);
  const pebbleCount = (pattern: RegExp) => outside.read("/var/pebble-14000.log").match(pattern)?.length ?? 0;

  function deploy(version: string, flags = "") {
    h1.write("/root/app.service", appFile(version, ...routes));
    return attempt(h1, `agent deploy -p p app.service ${flags}`);
  }

  /** Adds its root to those that the clients trust. */
  async function startPebble(port: number, validitySeconds: number) {
    const pebble = {
      ...{ listenAddress: `:${port}`, managementListenAddress: `:${port + 1}`, httpPort: 80, tlsPort: 443 },
      ...{
        certificate: "/root/ca.pem",
        privateKey: "/root/ca.key",
        certificateValidityPeriod: validitySeconds,
      },
    };
    outside.write(`/root/${port}.json`, JSON.stringify({ pebble }));
    const command = `PEBBLE_VA_NOSLEEP=1 exec pebble -config /root/${port}.json >/var/pebble-${port}.log 2>&1`;
    outside.spawn(command, outside.consolePath);
    const fetchRoot = `curl -sfk https://localhost:${port + 1}/roots/0 >>${roots}`;
    await until("Pebble is up", async () => (await outside.exec(fetchRoot)).code === 0);
  }

  async function startClient(kinds: string) {
    client?.kill("SIGKILL");
    clearLog(outside);
    const words = `/var/traffic.log app.example.com ${kinds} ${servers.map(({ ip }) => ip).join(" ")}`;
    client = outside.spawn(
      `NODE_EXTRA_CA_CERTS=${roots} exec ${program("https-client.ts")} ${words}`,
      outside.consolePath,
    );
    await requestsOn(outside, 0, 0);
  }

  /** Asserts that no request fails from the start of `action` until shortly after its end. Returns the versions that responded. */
  async function withoutFailures(t: Test, action: () => Promise<unknown>) {
    const from = Date.now();
    await action();
    const requests = await requestsOn(outside, from, Math.max(Date.now() + 500, from + 2000));
    const failed = requests.filter(({ error }) => error);
    t.same(
      failed.slice(0, 10).map(({ url, startedAt, error }) => `${url} at ${startedAt - from} ms: ${error}`),
      [],
      `${failed.length} of ${requests.length} requests failed`,
    );
    t.ok(new Set(requests.map(({ url }) => url)).size >= 6, "each host got HTTP/1.1 and HTTP/2 requests");
    return [...new Set(requests.map(({ body }) => body?.split(" ")[0]))];
  }

  steps.setup("the README leads from one host to three that serve HTTPS", async (t) => {
    await Promise.all([installImages([h1, h3], ["nginx"]), installImages([h2], ["nginx"])]);
    const lines = names.flatMap((name) => servers.map(({ ip }) => `${ip} ${name}\n`));
    for (const host of lab.hosts) {
      host.write(
        "/etc/hosts",
        host.read("/etc/hosts") + lines.filter((line) => !line.includes("late")).join(""),
      );
      // No resolver listens there, so no query leaves the lab.
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
    }
    await run(
      outside,
      `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \
        -addext subjectAltName=IP:${outside.ip} -keyout ca.key -out ca.pem`,
    );
    await startPebble(14_000, 86_400);
    outside.spawn(
      `exec ${program("acme-relay.ts")} /root/ca.pem /root/ca.key 8443 14000 /run/hold`,
      outside.consolePath,
    );
    h1.write("/root/pebble.pem", outside.read("/root/ca.pem"));
    h1.write(roots, outside.read(roots));

    const tokens: string[] = [];
    const outputs: string[] = [];
    for (const { host, command } of readQuickStart()) {
      // Pebble takes the place of Let's Encrypt.
      if (command.includes("Route:"))
        await agent(`ingress set --acme-directory https://${outside.ip}:8443/dir --acme-roots pebble.pem`);
      if (command.startsWith("curl https")) await served(servers, "https://shop.example.com");
      const typed = command.replace(/(?<=join )TOKEN(\d)/, (_, number) => tokens[number - 1]);
      outputs.push(await run(lab.host(host), `export CURL_CA_BUNDLE=${roots}\n${typed}`));
      if (command.startsWith("agent token")) tokens.push(outputs.at(-1));
      // Each section of the README ends with one of these commands.
      if (command.startsWith("curl http:")) await passesChecks(h1);
      if (/^(agent service rebalance|curl https:)/.test(command)) await passesChecks(...servers);
    }
    t.match(outputs[3], "Welcome to nginx!", "one host serves the fourth command");
    t.match(outputs.at(-2), /^web\.shop: https:\/\/shop\.example\.com, certificate /m);
    t.match(outputs.at(-1), "Welcome to nginx!");
    t.equal(pebbleCount(/Issued certificate/g), 1, "the cluster orders once");
    t.match(await agent("ingress status"), /h1 +serving +haproxy 2\.6.*\nh2 +serving +haproxy 3\./);
    t.match(await agent("certificate list"), /shop\.example\.com .*valid/);
  });

  steps.setup("a route leads into an isolated project, and to nothing else in it", async (t) => {
    t.match(await deploy("one"), { code: 0, stdout: /https:\/\/app\.example\.com/ });
    await served(servers, "https://app.example.com");
    for (const host of servers) {
      const { stdout } = await curl(host, "https://app.example.com/a?b", "-H 'X-Forwarded-For: 192.0.2.9'");
      t.equal(stdout, `one ${outside.ip} /a?b`, "the replica gets the client's true address");
      t.equal(await status(host, "http://app.example.com/"), "308");
      t.equal(await status(host, "http://unknown.example.com/"), "404");
      t.notMatch(await run(host, "ps -o uid= -C haproxy"), /^ *0$/m, "HAProxy does not run as root");
    }
    const [{ address, host }] = await replicas();
    const other = servers.find(({ name }) => name !== host);
    t.not((await other.exec(`curl -s -m 1 http://${address}:9090/`)).code, 0);
    await startClient("h1,h2,ws");
  });

  steps.add("clashes are refused", async (t) => {
    for (const [line, error] of [
      ["Route=app.example.com:80", /other\.service, line 4: .*the service app\.p has it/],
      ["Publish=443", /cannot use port 443\/tcp: it serves routes/],
    ]) {
      h1.write("/root/other.service", `[Service]\nExecStart=/bin/sleep 99\n[X-Deploy]\n${line}\n`);
      t.match(await attempt(h1, "agent deploy other.service"), { code: 1, stderr: error });
    }
  });

  steps.setup("a new route restarts nothing, and WebSockets stay open", async (t) => {
    const before = await replicas();
    await run(h1, "echo ann:secret | agent secret create users");
    routes = [
      "new.example.com:8080",
      "app.example.com/admin:8080 strip-prefix basic-auth=users",
      "bücher.internal:8080",
    ];
    await withoutFailures(t, async () => {
      t.match(await deploy("one"), { code: 0 });
      await served(servers, "https://new.example.com");
    });
    t.same(
      (await replicas()).map(({ unit }) => unit),
      before.map(({ unit }) => unit),
    );
    t.match(await attempt(h2, "echo 'ann:$apr1$a$b' | agent secret update users"), {
      code: 1,
      stderr: /unchanged.*htpasswd -nB/,
    });
    t.equal(await status(h2, "https://app.example.com/admin/x"), "401");
    t.match((await curl(h2, "https://app.example.com/admin/x", "-u ann:secret")).stdout, / \/x$/);
    await run(outside, `cat >>${roots}`, `${await agent("certificate ca")}\n`);
    await served(servers, "https://xn--bcher-kva.internal");
  });

  steps.add("a container does not pass allow= as its host", async (t) => {
    routes.push(`office.internal:8080 http=only allow=${servers.map(({ ip }) => ip)}`);
    t.match(await deploy("one"), { code: 0 });
    for (const { ip, name } of servers) {
      const get = `curl -s -m 20 -o /dev/null -w '%{http_code}' -H 'Host: office.internal' ${ip}`;
      await until(`${name} admits a host`, async () => (await attempt(h1, get)).stdout === "200");
      t.equal(await agent(`exec -n app.p -- ${get}`), "403", name);
    }
  });

  steps.add("a renewal under load", async (t) => {
    const before = await serialOn(h1, "app.example.com");
    await withoutFailures(t, async () => {
      await agent("certificate renew app.example.com");
      for (const host of servers)
        await until(`${host.name} has the new certificate`, async () => {
          const serial = await serialOn(host, "app.example.com");
          return serial && serial !== before;
        });
    });
  });

  steps.add("a restart of every agent, and a time without a quorum", async (t) => {
    await withoutFailures(t, async () => {
      await Promise.all([h2, h3].map((host) => host.must("systemctl stop argosy")));
      await h1.must("systemctl restart --no-block argosy");
      await requestsOn(outside, 0, Date.now() + 2000);
      await Promise.all([h2, h3].map((host) => host.must("systemctl start argosy")));
      await until("all proxies are adopted", async () => {
        const { proxies } = await call(h1, "/argosy/v1/routes");
        return proxies.filter(({ state }) => state === "serving").length === 3;
      });
    });
  });

  steps.setup("a rollout lets an open request finish, and does not wait for DrainFor=", async (t) => {
    await startClient("h1,h2");
    const versions = await withoutFailures(t, async () => {
      const slow = curl(h2, "https://app.example.com/?ms=8000", "-d x");
      t.match(await deploy("two"), { code: 0 });
      t.match(await slow, { stdout: /^one / });
      await drained();
    });
    t.same(versions, ["one", "two"]);
  });

  steps.add("a failed rollout", { skip: onlyInLongRuns }, async (t) => {
    const versions = await withoutFailures(t, async () => t.match(await deploy("broken"), { code: 1 }));
    t.same(versions, ["two"]);
  });

  steps.add("a drain", { skip: onlyInLongRuns }, async (t) => {
    const [{ host }] = await replicas();
    await withoutFailures(t, () => agent(`machine drain --wait ${host}`));
    t.notOk((await replicas()).some((replica) => replica.host === host));
    await agent(`machine undrain ${host}`);
  });

  steps.add("requests appear in the logs, the list and the metrics", async (t) => {
    client.kill("SIGKILL");
    await curl(h3, "https://app.example.com/logged");
    await until("the request is logged", async () =>
      /\/logged/.test(await agent("logs argosy-ingress -n 20")),
    );
    t.match(
      await agent("route list"),
      /https:\/\/app\.example\.com +app\.p:8080 +ready +valid until \S+ +[1-9]/,
    );
    const metrics = await run(h2, "curl -s --unix-socket /run/argosy/agent.sock http://localhost/metrics");
    t.match(metrics, /^argosy_route_requests_total\{route="app\.example\.com"\} [1-9]/m);
  });

  steps.add("a worker without haproxy uses the image, if it has the metadata", async (t) => {
    await installImages([worker], ["haproxy"]);
    await worker.must("rm /usr/sbin/haproxy");
    t.match(await attempt(h1, "agent ingress set --hosts edge=true"), {
      code: 1,
      stderr: /no host has the metadata/,
    });
    await run(worker, `agent join ${await agent("token create --role worker")}`);
    await agent("machine metadata h5 edge=true");
    await agent("ingress set --hosts edge=true");
    await until(
      "h3 has deleted its keys",
      async () => (await h3.exec("grep -rq 'PRIVATE KEY' /run/argosy*")).code !== 0,
    );
    t.equal(await status(h3, "http://app.example.com"), "000");
    await served([worker], "https://app.example.com");
    t.match(await agent("ingress status"), /h5 +serving +.*library\/haproxy/);
    t.equal(await status(worker, "https://app.example.com/admin", "-u ann:secret"), "200");
    await agent("ingress set --hosts=");
    await served(servers, "https://app.example.com");
  });

  steps.add(
    "a name that leads nowhere is not ordered, and a leader dies in the middle of its order",
    async (t) => {
      const [orders, issued] = [pebbleCount(/Added order/g), pebbleCount(/Issued certificate/g)];
      routes.push("late.example.com:8080");
      await deploy("two", "--detach");
      await until("the name is reported", async () =>
        /problem: late\.example\.com: .*DNS/.test(await agent("route list")),
      );
      t.equal(pebbleCount(/Added order/g), orders);
      const { members } = await statusOf(h1);
      const leader = servers.find(({ name }) => members.some((each) => each.name === name && each.leader));
      const others = servers.filter((host) => host !== leader);
      await outside.must("touch /run/hold");
      for (const host of lab.hosts) await host.must(`echo ${others[0].ip} late.example.com >>/etc/hosts`);
      await until("the order is finalized", () => existsSync(`${outside.root}/run/hold.reached`));
      await leader.powerOff();
      await outside.must("rm /run/hold");
      await served(others, "https://late.example.com");
      t.same([pebbleCount(/Added order/g), pebbleCount(/Issued certificate/g)], [orders + 1, issued + 1]);
      await leader.boot();
      await served([leader], "https://late.example.com");
    },
  );

  steps.add("short-lived certificates renew themselves", async (t) => {
    await agent("service remove app.p");
    await startPebble(15_000, 20);
    const serials = new Set([await serialOn(h1, "shop.example.com")]);
    await agent(`ingress set --acme-directory https://${outside.ip}:15000/dir`);
    await until("the certificate was replaced, and then renewed", async () => {
      const serial = await serialOn(h1, "shop.example.com");
      return serial && serials.add(serial).size === 3;
    });
    await agent("service scale web 0");
    t.match((await curl(h2, "https://shop.example.com", "-ki")).stdout, /^HTTP\/2 503/);
  });

  steps.add("the proxies stop with the last route", async (t) => {
    await agent("service remove web");
    for (const host of servers)
      await until(`${host.name} runs no proxy`, async () => (await host.exec("pgrep -x haproxy")).code === 1);
    t.match(await agent("ingress status"), /No proxy runs/);
  });

  await steps.run(t);
});
