/** The decisions of `agent doctor`. test/lab/doctor.test.ts covers the collection of the facts. */

import { test } from "tap";
import { problemOfText } from "../../../../src/base/problem.ts";
import { diagnose, withoutConfiguration } from "../../../../src/cli/doctor/core/checks.ts";
import { serviceTargets } from "../../../../src/cli/doctor/core/service-targets.ts";

const [mib, gib, day] = [2 ** 20, 2 ** 30, 86_400_000];
const now = Date.UTC(2030, 0, 1);
const unknown = { unknown: "the reason" };

const probe = (more = {}) => ({
  ...{ host: "h2", kind: "client", address: "10.0.0.2:2379", error: null },
  ...{ time: { date: now, sent: now, received: now + 5 }, ...more },
});
const links = (...probes) => ({ links: { probes, unprobed: [] } });
const time = (date, sent, received) =>
  links(probe({ time: { date: now + date, sent: now + sent, received: now + received } }));
const disk = (freeBytes, totalBytes) => ({ disks: [{ path: "/data", freeBytes, totalBytes }] });
const fsync = (...samplesMs) => ({ fsync: { path: "/data", samplesMs } });
const memory = (limitBytes, availableBytes, used = null) => ({
  memory: { limitBytes, availableBytes, used },
});
const port = (more) => ({ ports: [{ address: "10.0.0.1:2379", flag: "listen-client-urls", ...more }] });
const peer = (state, pathMtu, advice = null) => ({
  overlay: [{ publicIp: "10.0.0.2", state, pathMtu, advice, finding: advice && problemOfText(advice) }],
});
const certificate = (from, until, isCa = false) => ({
  certificates: [{ path: "/c.pem", isCa, from: now + from * day, until: now + until * day }],
});
const version = (other, executable = "1.0") => ({
  versions: { executable, agent: "1.0", others: [{ name: "h2", version: other }] },
});

const program = (name, version) => ({ programs: [{ name, state: "installed", version }] });
const web = (ports, port = 0) => ({
  ...{ name: "web", address: "241.0.0.1", port },
  replicas: [{ unit: "web@1.service", addresses: ["10.5.2.2"], ports }],
});
const published = { hostPort: 80, port: 8080, protocol: "tcp", localOnly: false };
const host = { units: [], primaryAddress: "10.0.0.1", addresses: ["127.0.0.1", "10.0.0.1", "192.0.2.1"] };
const replica = (dns, outcome = "open", direct = "open", service = web([published])) => ({
  replica: {
    unit: "app@1.service",
    dns: { server: "10.5.1.1", name: "web.argosy.internal", error: null, acceptsTcp: true, ...dns },
    probes: serviceTargets([service], host).map((target) => ({ ...target, outcome, direct })),
  },
});

const healthy = {
  ...{ ...program("podman", "3.4.4"), ...replica({}) },
  ...{ now, role: "server", isSecured: true, agent: { state: "running", problems: [] } },
  kernel: { backend: { name: "vxlan", problem: null }, hasMemoryCgroup: true },
  firewall: { hasProgram: true, obstacles: [] },
  open: { clients: [], peers: [] },
  ...{
    ...links(probe()),
    ...disk(gib, 2 * gib),
    ...fsync(1),
    ...memory(gib, gib),
    ...port({ state: "own" }),
  },
  ...{ ...peer("ok", 1450), ...certificate(-30, 60), ...version("1.0") },
};
const hundred = Array.from({ length: 100 }, (_, i) => probe({ host: `h${i}`, error: "refused", time: null }));

const ingress = (more = {}, certificate = {}) => ({
  ingress: {
    routes: [
      {
        certificate: {
          names: ["a.org"],
          source: "acme",
          state: "valid",
          error: null,
          expiresAt: now + 2 * day,
          renewAt: now,
          ...certificate,
        },
      },
    ],
    proxies: [{ host: "h1", state: "serving", problem: null }],
    ports: [{ port: 80, isOpen: true, holder: "haproxy (process 7)" }],
    ...{ blocked: [], names: { total: 1, checked: 1, problems: [] }, ...more },
  },
});

/** A change to the healthy facts, and the checks that no longer pass. */
const cases = [
  [{}, {}],
  [ingress(), {}],
  [
    ingress({ routes: [{ id: "a.org", problem: "it broke; repair it" }] }),
    { ingress: /route a.org: it broke => repair it/ },
  ],
  [
    ingress({ proxies: [{ host: "h2", problem: "it broke; repair it" }] }),
    { ingress: /h2: it broke => repair it/ },
  ],
  [
    ingress({ ports: [{ port: 80, isOpen: true, holder: "nginx" }] }),
    { ingress: /^failed port 80 is in use by nginx/ },
  ],
  [
    ingress({ ports: [{ port: 443, isOpen: false, holder: null }] }),
    { ingress: /nothing listens on port 443/ },
  ],
  [
    ingress({ blocked: [{ firewall: "ufw", ports: [80] }] }),
    { ingress: /ufw blocks.*firewall --ingress --apply/ },
  ],
  [
    ingress({ names: { problems: ["a.org has no record; add one"] } }),
    { names: /^failed.*record => add one/ },
  ],
  [ingress({ names: unknown }), { names: /^skipped/ }],
  [ingress({}, { error: "the CA is down" }), { https: /^failed certificate of a.org: the CA is down/ }],
  [ingress({}, { renewAt: now - 3 * day }), { https: /^failed.*expires on 2030-01-03/ }],
  [ingress({}, { source: "uploaded", renewAt: null }), { https: /^failed.*agent certificate upload/ }],
  [ingress({}, { state: "pending", expiresAt: null }), { https: /^skipped.*being ordered/ }],
  [program("podman", "3.0.1"), { programs: /^failed.*cannot run containers => upgrade podman to 3.4/ }],
  [program("systemd", "245"), { programs: /^failed systemd 245 is too old.*247/ }],
  [program("nft", "0.9.3"), { programs: /^failed.*published ports => upgrade nftables to 0.9.8/ }],
  [program("nft", "1.0.2"), {}],
  [{ programs: [{ name: "podman", state: "missing" }], replica: null }, {}],
  [
    { programs: [{ name: "nft", state: "broken", error: "no library" }] },
    { programs: /^failed.*no library/ },
  ],
  [replica({ error: "ETIMEOUT" }), { replicas: /^failed.*on UDP port 53 => .*agent net firewall --apply/ }],
  [replica({ acceptsTcp: false }), { replicas: /^failed.*on TCP port 53/ }],
  [replica({ error: "ENOTFOUND" }), { replicas: /^failed.*cannot resolve web/ }],
  [replica({}, "closed"), { replicas: /^failed.*241.0.0.1:8080: connection refused.*10.0.0.1:80:/s }],
  [
    replica({}, "closed", "open", web([{ ...published, address: "127.0.0.1" }])),
    { replicas: /^failed.*this host cannot connect to the loopback port of web, 127.0.0.1:80: /s },
  ],
  [replica({}, "closed", "closed"), { replicas: /^skipped.*refuses connections to port 8080/ }],
  [replica({}, "silent", "open", web([{ ...published, protocol: "udp" }], 8080)), {}],
  [
    replica({}, "silent", "open", web([{ ...published, localOnly: true }])),
    { replicas: /^failed(?!.*published)/s },
  ],
  [
    { areFlagsAssumed: true },
    { ports: /^skipped/, certificates: /^skipped/, authentication: /^skipped.*after --/ },
  ],
  [{ agent: { state: "new" }, ...port({ state: "free" }) }, {}],
  [{ agent: { state: "stopped" }, ...port({ state: "free" }) }, { agent: /^failed.*systemctl start/ }],
  [{ agent: { state: "unresponsive", error: "timeout" } }, { agent: /^failed.*timeout/ }],
  [{ agent: { state: "running", problems: ["store: no leader"] } }, { agent: /^failed store: no leader/ }],
  [{ agent: { state: "running", problems: unknown } }, { agent: /^skipped the reason/ }],
  [
    { kernel: { backend: { name: "ipip", problem: { problem: "no ipip", advice: "modprobe" } } } },
    { kernel: /^failed no ipip => modprobe/ },
  ],
  [{ kernel: { backend: unknown, hasMemoryCgroup: false } }, { kernel: /^failed.*cgroup.*the reason/ }],
  [{ kernel: { backend: null, hasMemoryCgroup: null }, firewall: null, overlay: [] }, {}],
  [time(0, 2900, 2905), {}],
  [time(0, 3100, 3105), { clock: /^failed.*ahead of h2 by 2 s/ }],
  [time(30_000, 0, 5), { clock: /^failed.*behind h2 by 30 s/ }],
  // A slow response is not a skewed clock.
  [time(2500, 0, 2900), {}],
  [links(probe({ time: null })), { clock: /^skipped cannot read the time of h2/ }],
  [{ links: unknown }, { clock: /^skipped/, connectivity: /^skipped/ }],
  [{ links: { probes: [probe()], unprobed: ["h9"] } }, { clock: /^skipped h9/, connectivity: /^skipped h9/ }],
  [
    links(probe(), probe({ kind: "peer", error: "refused", time: null })),
    { connectivity: /^failed.*peer port of h2/ },
  ],
  [
    links(probe({ error: "refused" }), probe({ kind: "peer", address: "10.0.0.2:2380", error: "refused" })),
    { connectivity: /^failed.*client and peer ports of h2 \(10.0.0.2:2379, 10.0.0.2:2380\): refused.*$/ },
  ],
  [
    { overlay: [1, 2].flatMap(() => peer("unreachable", null, "silent; open it").overlay) },
    { overlay: /^failed 10.0.0.2: silent/, mtu: /from 10.0.0.2$/ },
  ],
  [
    links(...hundred),
    { clock: /^skipped.*and 95 more$/, connectivity: /^failed[^\n]*and 95 more: refused[^\n]*$/ },
  ],
  [fsync(1, 900, 10), {}],
  [fsync(11, 1, 12), { fsync: /^failed median latency of 11.0 ms/ }],
  [{ fsync: unknown }, { fsync: /^skipped/ }],
  [{ ...fsync(99), role: "worker" }, {}],
  [disk(gib, 1000 * gib), {}],
  [disk(gib - 1, 1000 * gib), { disk: /^failed only 1023 MiB/ }],
  [disk(60 * mib, 100 * mib), { disk: /^failed.*until 64 MiB is free/ }],
  [{ ...disk(mib, gib), diskFault: { fault: "hung", path: "/v" } }, { disk: /of \/v does not respond/ }],
  [{ disks: [unknown] }, { disk: /^skipped/ }],
  [memory(300 * mib, gib), { memory: /^failed.*too low for a server/ }],
  [{ ...memory(300 * mib, gib), role: "worker" }, {}],
  [memory(2 * gib, gib), { memory: /^failed.*allows only 1.0 GiB/ }],
  [memory(gib, gib, { index: 0.9, clients: 0 }), { memory: /^failed the key index uses 90%/ }],
  [memory(gib, gib, { index: 0, clients: 0.9 }), { memory: /^failed clients use 90%/ }],
  [port({ state: "free" }), { ports: /^failed.*not listening/ }],
  [
    { ...port({ state: "taken", holder: "etcd" }), isSecured: false },
    { ports: /^failed.*by etcd.*--listen-client-urls/ },
  ],
  [port({ state: "unusable", error: "EADDRNOTAVAIL" }), { ports: /^failed cannot listen/ }],
  [{ firewall: { hasProgram: false, obstacles: [] } }, { firewall: /^failed.*install the nftables/ }],
  [
    { firewall: { hasProgram: true, obstacles: [{ problem: "drops", advice: "allow" }] } },
    { firewall: /^failed drops => allow/ },
  ],
  [peer("mtu", 1200, "too large; lower it"), { mtu: /^failed 10.0.0.2: too large => lower it/ }],
  [peer("unreachable", null, "silent; open it"), { overlay: /^failed.*open it/, mtu: /^skipped/ }],
  [peer("ping-silent", null, "no pings"), { mtu: /^skipped/ }],
  [peer("tcp-silent", 1450, "port 1 is blocked"), { overlay: /^skipped/ }],
  [certificate(-85, 5), { certificates: /^failed.*expires in 5 days/ }],
  [certificate(-1, 2), {}],
  [{ certificates: [{ damage: "cannot read /c.pem" }] }, { certificates: /^failed.*cannot read.*restore/ }],
  [certificate(-3000, -1, true), { certificates: /^failed.*expired on 2029-12-31 => run agent ca rotate/ }],
  [certificate(1, 90), { certificates: /^failed.*not valid before.*clock/ }],
  [version("0.9"), { versions: /^failed.*0.9 runs on h2/ }],
  [version(""), { versions: /^failed.*an unknown version/ }],
  [version(null), { versions: /^skipped cannot read the version of h2/ }],
  [version("1.0", "1.1"), { versions: /^failed.*restart the agent/ }],
  [{ open: { clients: ["0.0.0.0:2379"], peers: [] } }, { authentication: /^failed.*0.0.0.0:2379/ }],
  [
    { open: { clients: unknown, peers: ["0.0.0.0:2380"] } },
    { authentication: /^failed.*peer port.*the reason/ },
  ],
];

test("each change of the facts affects only its own checks", async (t) => {
  for (const [change, expected] of cases) {
    const results = diagnose({ ...healthy, ...change }).filter(({ status }) => status !== "passed");
    const texts = results.map(({ id, status, findings, skipped }) => [
      id,
      [status, findings.map(({ problem, fix }) => `${problem} => ${fix}`).join("\n"), ...skipped]
        .filter(Boolean)
        .join(" "),
    ]);
    const name = JSON.stringify(change).slice(0, 100);
    t.same(
      texts.map(([id]) => id),
      Object.keys(expected),
      name,
    );
    t.match(Object.fromEntries(texts), expected, name);
  }
});

test("a published port is tested on the address that it is bound to", async (t) => {
  const targetsOf = (address?: string): string[] =>
    serviceTargets([web([{ ...published, address }])], host)
      .filter(({ kind }) => kind !== "virtual IP")
      .map(({ kind, address, port }) => `${kind} ${address}:${port}`);
  t.same(targetsOf(), ["published port 10.0.0.1:80"]);
  t.same(targetsOf("127.0.0.1"), ["loopback port 127.0.0.1:80"]);
  t.same(targetsOf("192.0.2.1"), ["published port 192.0.2.1:80"]);
  t.same(targetsOf("10.0.0.2"), [], "an address of another host");
});

test("the IDs are stable, also without a configuration", async (t) => {
  const ids =
    "agent kernel clock fsync disk memory ports connectivity firewall overlay mtu certificates versions authentication programs replicas";
  const results = withoutConfiguration({ problem: "invalid", fix: "correct it" });
  for (const each of [diagnose(healthy), results]) t.equal(each.map(({ id }) => id).join(" "), ids);
  t.same(new Set(results.map(({ status }) => status)), new Set(["failed", "skipped"]));
});
