/** The status on one screen. */
import { test } from "tap";
import { survivalOf } from "../../../src/apps/deploy/projects/core/status.ts";
import { hostNotes, screen } from "../../../src/cli/status/screen.ts";
import { summary } from "../../../src/cli/status/summary.ts";
import { table } from "../../../src/cli/table.ts";
import { quorumStatus } from "../../../src/store/server/core/quorum.ts";
import { serversNamed } from "../../support/servers.ts";
import { sampleStatus } from "./sample-status.ts";

test("all parts", async (t) => {
  const expected = `h1 (server 8e9e05c52164694d, version 0.1.0)
cluster cdf818194e3a8c32, leader h2, term 3, revision 42
problem: units are off: no systemd

MEMBER  ID                ROLE      PEER URLS             CLIENT URLS           REACHABLE
h1      8e9e05c52164694d  follower  http://10.0.0.1:2380  http://10.0.0.1:2379  yes
h2      91bc3c398fb3c146  leader    http://10.0.0.2:2380  -                     -

MACHINE  ID        IP        STATE  REPORTED  UNITS  METADATA
h1       01234567  10.0.0.1  live   0.3s ago  1      disk=ssd,zone=b

UNIT           DESIRED   CURRENT   MACHINE  ACTIVE  SUB      RESTARTS  EXIT
hello.service  launched  launched  h1       active  running  0         -

SUBNET        PUBLIC IP  BACKEND  SELF
10.5.34.0/24  10.0.0.1   vxlan    this host
10.5.35.0/24  10.0.0.2   vxlan    -
`;
  t.equal(screen(sampleStatus), expected);
});

test("empty parts say so", async (t) => {
  const empty = { ...sampleStatus, members: [], machines: [], units: [], subnets: [], problems: [] };
  t.match(screen(empty), /\nno members\n\nno machines\n\nno units\n\nno subnets leased \(.*\)\n$/);
});

test("parts that could not be read are not called empty", async (t) => {
  const empty = { ...sampleStatus, members: [], machines: [], units: [] };
  const leaderless = screen({ ...empty, cluster: { ...empty.cluster, leader: null } });
  t.match(leaderless, /leader none/);
  const unknown = { id: "", leader: null, term: 0, raftIndex: 0, revision: 0 };
  t.match(screen({ ...empty, cluster: unknown }), "\ncluster status unavailable\n");
  t.match(leaderless, "\nmachines unavailable (no leader)\n\nunits unavailable (no leader)\n");
  t.match(screen({ ...empty, unavailable: ["machines"] }), "\nmachines unavailable\n\nno units\n");
  const worker = screen({ ...empty, isOwnHostOnly: true });
  t.match(worker, "\nno units on this host\n");
  t.notMatch(worker, "machines");
});

test("warnings come first, and hosts before members", async (t) => {
  const host = {
    name: "w1",
    role: "worker",
    address: "10.0.0.4",
    machineId: "",
    lastContactMs: null,
  } as const;
  const hosts = [{ ...host, state: "down", version: "" } as const];
  const text = screen({ ...sampleStatus, warnings: ["no authentication"], hosts });
  t.match(text, /^WARNING: no authentication\nh1 \(server/);
  t.match(text, "\n\nHOST  ROLE    ADDRESS   STATE  VERSION\nw1    worker  10.0.0.4  down   -\n\nMEMBER");
});

test("a server that the command would refuse to reboot gets other advice", async (t) => {
  const hosts = ["h1", "w1"].map((name) => ({ name, state: "up", needsReboot: true }));
  t.match(hostNotes({ hosts, quorum: quorumStatus(serversNamed(["h1"])) }).split("\n"), [
    "w1 needs a reboot; run agent machine reboot w1",
    /^h1 needs a reboot; run systemctl reboot there/,
    "The cluster cannot lose a server.",
  ]);
});

test("table", async (t) => {
  t.equal(table(["A", "LONG"], []), "A  LONG\n");
  t.equal(table(["A", "B"], [["wide", ""]]), "A     B\nwide  -\n");
});

test("a terminal gets problems, projects and hosts once each", async (t) => {
  const hosts = ["h1", "h2", "h3"].map((name, index) => ({
    name,
    role: "server",
    address: `10.0.0.${index + 1}`,
    state: name === "h3" ? "down" : "up",
    ...(name === "h2" && {
      needsReboot: true,
      drain: { state: "draining", text: "h2 is draining: a has not moved" },
    }),
  }));
  const members = hosts.map(({ name }) => ({
    name,
    leader: name === "h1",
    isLearner: false,
    reachable: name !== "h3",
  }));
  const own = { problem: "DNS server: port 53 is taken", advice: "", kind: "dns-failed", subject: "h1" };
  const status = {
    ...sampleStatus,
    hosts,
    members,
    quorum: { text: "The cluster cannot lose another server." },
    warnings: [],
    problems: [own.problem],
    findings: { problems: [own], warnings: [] },
  };
  const problem = { advice: "repair it", causedBy: null };
  const found = [
    { ...problem, id: "dns", kind: "dns-failed", subject: "h1", message: "host h1: in other words" },
    { ...problem, id: "host:h3", kind: "host-lost", subject: "h3", message: "host h3 is down" },
    {
      ...problem,
      id: "service",
      subject: "db.wiki",
      kind: "service-down",
      advice: "bring the host back",
      message: "db.wiki is down",
      causedBy: "host:h3",
    },
  ];
  const release = { number: 14, time: 0, changed: [] };
  const details = {
    projects: [
      {
        name: "shop",
        health: "healthy",
        release,
        survival: survivalOf(
          [{ host: "h1", outcome: "restarts" }],
          { time: 3_600_000, problem: null },
          7_200_000,
        ),
      },
      { name: "wiki", health: "down", survival: survivalOf([{ host: "h3", outcome: "stops" }]) },
      {
        name: "pics",
        health: "healthy",
        survival: survivalOf([{ host: "h1", outcome: "restarts", unprotected: ["a:/b@h1"] }]),
      },
      { name: "old", health: "no services", survival: survivalOf([]) },
    ],
    routes: [{ service: "web.shop", url: "https://shop.example.com" }],
    usage: [
      { name: "h1", cpuMillis: 240, cpuLimitMillis: 2000, memoryBytes: 1, memoryLimitBytes: 4, disks: [] },
    ],
  };
  t.equal(
    summary(status, found, details, 7_200_000),
    `problem: host h1: in other words; repair it
problem: host h3 is down (affects db.wiki); repair it
db.wiki is down; bring the host back

PROJECT  STATE        RELEASE     SURVIVES A HOST                                          URL
shop     healthy      14, 2h ago  yes, drilled 1h ago                                      https://shop.example.com
wiki     down         -           no: it needs h3                                          -
pics     healthy      -           keeps running, but has data without a standby or backup  -
old      no services  -           it runs on no host                                       -

HOST  ROLE            ADDRESS   STATE                         CPU  MEMORY  DISK
h1    server, leader  10.0.0.1  up                            12%  25%     -
h2    server          10.0.0.2  up, draining, needs a reboot  -    -       -
h3    server          10.0.0.3  down                          -    -       -

h2 is draining: a has not moved.
h2 needs a reboot; run agent machine reboot h2
The cluster cannot lose another server.
`,
  );
});
