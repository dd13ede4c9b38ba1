/**
 * `npm run bench -- ingress`: a route against Caddy and a hand-written HAProxy configuration, all on one lab host and to the same two
 * replicas, and the time until a change reaches three hosts. Needs root, haproxy, h2load, and Caddy on the path or in $CADDY.
 */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { cpus } from "node:os";
import { Lab, until } from "../lab/hosts.ts";
import { call, run } from "../lab/secured-hosts.ts";
import { median } from "./network/lab.ts";

const [rounds, seconds, changes] = [5, 2, 7];
const name = "bench.internal";
const caddy = process.env.CADDY ?? execFileSync("which", ["caddy"], { encoding: "utf8" }).trim();
const ports = { Argosy: 443, HAProxy: 8443, Caddy: 9443 };
const protocols = {
  "HTTP/1.1": "--h1 -c 64",
  "HTTP/2": "-c 8 -m 8",
  "HTTP/1.1 POST": "--h1 -c 64 -d /root/body",
  "HTTP/2 POST": "-c 8 -m 8 -d /root/body",
};
const timeouts = "defaults\nmode http\ntimeout connect 5s\ntimeout client 1m\ntimeout server 1m\n";

await using lab = await Lab.up(4);
const [h1, h2, h3, client] = lab.hosts;
client.write("/root/body", "x".repeat(256));
await run(h1, "agent init");
h1.write(
  "/etc/replica.cfg",
  `global\nnbthread 1\n${timeouts}frontend replica\nbind :8080\noption http-buffer-request\nhttp-request return content-type text/plain string ${"x".repeat(1024)}\n`,
);
const service = (serviceName: string, routes: object[], replicas = 2) => ({
  ...{ name: serviceName, replicas, routes, constraints: ["host=h1"], rollout: { healthyForMs: 0 } },
  unit: [{ section: "Service", name: "ExecStart", value: "/usr/sbin/haproxy -f /etc/replica.cfg" }],
});
const deploy = (...services: object[]) => call(h1, "/argosy/v1/deploys", { services });
const settled = (serviceName: string) =>
  until(`${serviceName} is deployed`, async () => {
    const status = await call(h1, `/argosy/v1/services/${serviceName}`);
    const { proxies } = await call(h1, `/argosy/v1/routes?services=${serviceName}`);
    const isUp = status.healthy === status.wanted && proxies.every(({ state }) => state === "serving");
    return status.rollout.phase === "deployed" && status.replicas.length === status.wanted && isUp && status;
  });

await deploy(service("web", [{ host: name, port: 8080 }]));
const targets = (await settled("web")).replicas.map(({ address }) => `${address}:8080`);
await client.must(`echo ${h1.ip} ${name} >>/etc/hosts`);
await run(
  h1,
  `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -addext subjectAltName=DNS:${name} -keyout key.pem -out cert.pem
  cat cert.pem key.pem >both.pem`,
);

console.log(
  `${cpus().length} CPUs, ${cpus()[0]?.model}; ${await run(h1, "haproxy -v | head -1 | cut -d' ' -f1,3")}`,
);
console.log(`Caddy ${await run(h1, `${caddy} version`)}; medians of ${rounds} runs of ${seconds} s`);
for (const logs of [true, false]) await compare(logs);
for (const host of [h2, h3])
  await run(host, `agent join ${await run(h1, "agent token create --role server")}`);
await measureChanges("few routes");
const many = Array.from({ length: 20 }, (_, index) =>
  service(
    `many${index}`,
    Array.from({ length: 250 }, (_, each) => ({ host: `r${each}.s${index}.test`, port: 8080, http: "only" })),
    0,
  ),
);
await deploy(...many);
await measureChanges("5,000 routes");

async function compare(logs: boolean): Promise<void> {
  await run(h1, `agent ingress set --skip-access-log=${!logs}`);
  h1.write(
    "/root/hand.cfg",
    `${timeouts}${logs ? "log stdout format raw daemon\noption httplog\n" : ""}option forwardfor
frontend https\nbind :${ports.HAProxy} ssl crt /root/both.pem alpn h2,http/1.1\nuse_backend web if { hdr_dom(host) -i ${name} }
backend web\n${targets.map((target, index) => `server s${index} ${target}\n`).join("")}`,
  );
  h1.write(
    "/root/Caddyfile",
    `{\nadmin off\nauto_https off\n}\nhttps://${name}:${ports.Caddy} {\ntls /root/cert.pem /root/key.pem\n${logs ? "log\n" : ""}reverse_proxy ${targets.join(" ")}\n}\n`,
  );
  await h1.must(
    `systemd-run -u hand haproxy -f /root/hand.cfg; systemd-run -u caddy -E HOME=/root ${caddy} run --config /root/Caddyfile`,
  );
  for (const port of Object.values(ports))
    await until(
      "the proxy serves",
      async () => (await client.exec(`curl -fsk https://${name}:${port}`)).code === 0,
    );
  for (const [protocol, flags] of Object.entries(protocols)) {
    const results = Object.keys(ports).map(() => []);
    for (let round = 0; round < rounds; round++)
      for (const [index, port] of Object.values(ports).entries())
        results[index].push(await load(port, flags));
    const [rates, p99s] = ["rate", "p99"].map((key) =>
      results.map((all) => median(all.map((each) => each[key]))),
    );
    const cells = Object.keys(ports).map(
      (each, index) => `${each} ${Math.round(rates[index])}/s, p99 ${p99s[index].toFixed(1)} ms`,
    );
    const ratios = `${(rates[0] / rates[1]).toFixed(2)} of HAProxy, ${(rates[0] / rates[2]).toFixed(2)} of Caddy`;
    console.log(`${protocol}, access log ${logs ? "on" : "off"}: ${cells.join("; ")}; ${ratios}`);
  }
  await h1.must("systemctl stop hand caddy; systemctl reset-failed");
}

async function load(port: number, flags: string): Promise<{ rate: number; p99: number }> {
  await client.must(
    `rm -f /tmp/load; h2load ${flags} --warm-up-time 300ms -D ${seconds} --log-file /tmp/load https://${name}:${port}/`,
  );
  const rows = client
    .read("/tmp/load")
    .trim()
    .split("\n")
    .map((line) => line.split("\t"));
  const failed = rows.filter(([, status]) => status !== "200");
  if (failed.length > 0)
    console.log(`${failed.length} of ${rows.length} requests to port ${port} failed (${failed[0][1]})`);
  const times = rows.map(([, , micros]) => Number(micros)).sort((a, b) => a - b);
  return {
    rate: (rows.length - failed.length) / seconds,
    p99: times[Math.floor(times.length * 0.99)] / 1000,
  };
}

/** From sending the command to the leader until the last host responds accordingly. */
async function measureChanges(what: string): Promise<void> {
  const delayOf = async (host: string, status: number, change: () => Promise<unknown>): Promise<number> => {
    await settled("web");
    await client.must("rm -f /run/ready");
    const words = `/run/ready ${host} ${status} ${h1.ip} ${h2.ip} ${h3.ip}`;
    const probe = client.must(`${process.execPath} ${import.meta.dirname}/ingress-probe.ts ${words}`);
    await until("the probe runs", () => existsSync(`${client.root}/run/ready`));
    const start = Date.now();
    await change();
    return Number(await probe) - start;
  };
  const delays = { "a new route": [], "a withdrawn replica": [] };
  for (let round = 0; round <= changes; round++) {
    const host = `r${Date.now()}.test`;
    const added = await delayOf(host, 200, () =>
      deploy(service("web", [{ host, port: 8080, http: "only" }])),
    );
    const withdrawn = await delayOf(host, 503, () =>
      call(h1, "/argosy/v1/services/web/scale", { replicas: 0 }),
    );
    await call(h1, "/argosy/v1/services/web/scale", { replicas: 2 });
    // The first round waits for earlier changes.
    if (round > 0)
      for (const [index, list] of Object.values(delays).entries()) list.push([added, withdrawn][index]);
  }
  for (const [change, list] of Object.entries(delays))
    console.log(`${what}, ${change}: median ${median(list)} ms, at most ${Math.max(...list)} ms`);
}
