/** The front fleetctl against a fake fleet API: lines as its users write them, what it prints, how it ends, and what it runs by ssh. */
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Test, test } from "tap";
import { fleetctlFront } from "../../../../../src/cli/compat/fleetctl/front.ts";
import { arranged } from "../../../../../src/cli/compat/fleetctl/line.ts";
import { tabbed } from "../../../../../src/cli/compat/fleetctl/tabbed.ts";
import { FakeFleet } from "../../fake-fleet.ts";
import { call, type Seen } from "../../fake-terminal.ts";

const text = "[Unit]\nDescription=Sleeps\n\n[Service]\nExecStart=/bin/sleep 100\n";
const options = [
  { section: "Unit", name: "Description", value: "Sleeps" },
  { section: "Service", name: "ExecStart", value: "/bin/sleep 100" },
];
const machine = "0123456789abcdef0123456789abcdef";

interface World {
  readonly fleet: FakeFleet;
  readonly directory: string;
  fleetctl(...words: string[]): Promise<Seen>;
  /** The lines of words that `ssh` was started with since the last call. */
  ssh(): string[];
}

/** With an `ssh` that notes its words and ends with 3. */
async function world(t: Test): Promise<World> {
  const fleet = await FakeFleet.start();
  const directory = mkdtempSync(join(tmpdir(), "argosy-fleetctl-"));
  const log = join(directory, "ssh.log");
  writeFileSync(join(directory, "ssh"), `#!/bin/sh\necho "$*" >>${log}\nexit 3\n`);
  chmodSync(join(directory, "ssh"), 0o755);
  const path = process.env.PATH;
  process.env.PATH = `${directory}:${path}`;
  t.teardown(async () => {
    process.env.PATH = path;
    rmSync(directory, { recursive: true });
    await fleet[Symbol.asyncDispose]();
  });
  return {
    fleet,
    directory,
    fleetctl: (...words) => call(words, { FLEETCTL_ENDPOINT: fleet.endpoint }, { front: fleetctlFront }),
    ssh() {
      const lines = readFileSync(log, "utf8").trimEnd().split("\n");
      writeFileSync(log, "");
      return lines;
    },
  };
}

test("lines as fleetctl's users write them", async (t) => {
  const table: ReadonlyArray<readonly [string, string]> = [
    ["", "--help"],
    ["--version", "version"],
    ["help start", "start --help"],
    ["--endpoint http://a list-m --full", "list-machines --endpoint http://a --full"],
    ["--endpoint=http://a --debug cat x", "cat --endpoint=http://a --debug x"],
    ["ssh web ls -l /", "ssh web -- ls -l /"],
    ["ssh -A --machine 0123 ls -l", "ssh -A --machine 0123 -- ls -l"],
    ["ssh --ssh-port 23 web", "ssh --ssh-port 23 web"],
    ["ssh web -- ls", "ssh web -- ls"],
    ["nonsense a", "nonsense a"],
  ];
  for (const [line, expected] of table)
    t.equal(arranged(line.split(" ").filter(Boolean)).join(" "), expected);
  t.throws(() => arranged(["st"]), { message: '"st" could be start or stop or status' });
});

test("columns end at tab stops", async (t) => {
  const rows = [
    ["UNIT", "MACHINE", "SUB"],
    ["a.service", "-", "running"],
    ["1234567", "é", "x"],
  ];
  t.equal(tabbed(rows), "UNIT\t\tMACHINE\tSUB\na.service\t-\trunning\n1234567\t\té\tx\n");
  t.equal(tabbed([]), "");
});

test("start, stop and destroy say what fleetctl says", async (t) => {
  const { fleetctl, fleet, directory } = await world(t);
  const path = join(directory, "a.service");
  writeFileSync(path, text);
  t.same(await fleetctl("start", path), {
    code: 0,
    out: "Unit a.service inactive\nUnit a.service launched on 01234567.../10.0.0.1\n",
    err: "",
  });
  t.same(await fleetctl("start", "--replace", path), {
    code: 0,
    out: "Found same Unit(a.service) in Registry, nothing to do\nUnit a.service launched on 01234567.../10.0.0.1\n",
    err: "",
  });
  t.same(await fleetctl("restart", "a"), {
    code: 0,
    out: "Unit a.service launched on 01234567.../10.0.0.1\n",
    err: "",
  });
  t.same(fleet.changes.slice(-2), [
    'PUT a.service {"name":"a.service","desiredState":"loaded"}',
    'PUT a.service {"name":"a.service","desiredState":"launched"}',
  ]);
  t.same(await fleetctl("stop", "a"), {
    code: 0,
    out: "Unit a.service loaded on 01234567.../10.0.0.1\n",
    err: "Successfully stopped units [a.service].\n",
  });
  t.same(await fleetctl("unload", "--no-block", "a"), {
    code: 0,
    out: "Triggered unit a.service unload\n",
    err: "Successfully unloaded units [a.service].\n",
  });
  t.match(await fleetctl("restart", "a"), {
    code: 1,
    err: "Unable to restart unit a.service in state inactive\n",
  });
  t.same(await fleetctl("destroy", "a"), { code: 0, out: "Destroyed a.service\n", err: "" });
  fleet.homeless.add("a.service");
  t.match(await fleetctl("start", "--block-attempts=1", path), { code: 1, err: /still inactive.* after 2s/ });
});

test("lists", async (t) => {
  const { fleetctl, fleet } = await world(t);
  fleet.add("a.service", "launched", options);
  fleet.add("g.service", "launched", [...options, { section: "X-Fleet", name: "Global", value: "true" }]);
  t.equal(
    (await fleetctl("list-machines")).out,
    "MACHINE\t\tIP\t\tMETADATA\n01234567...\t10.0.0.1\tdisk=ssd,zone=b\n",
  );
  t.equal(
    (await fleetctl("list-units", "--no-legend", "--fields=unit,load,active,sub,machine,hash")).out.split(
      "\n",
    )[0],
    "a.service\tloaded\tactive\trunning\t01234567.../10.0.0.1\t-",
  );
  t.equal(
    (await fleetctl("list-unit-files", "-l", "--fields", "unit,dstate,state,global,desc,target")).out,
    `UNIT\t\tDSTATE\t\tSTATE\t\tGLOBAL\tDESC\tTARGET
a.service\tlaunched\tlaunched\tfalse\tSleeps\t${machine}/10.0.0.1
g.service\tlaunched\t-\t\ttrue\tSleeps\tglobal
`,
  );
  t.match((await fleetctl("list-unit-files", "--fields=hash", "--no-legend")).out, /^[0-9a-f]{7}\n/);
  t.match(await fleetctl("list-units", "--fields=unit,x"), {
    code: 1,
    err: 'Invalid key in output format: "x"\n',
  });
});

test("what cannot be understood ends with 2", async (t) => {
  const { fleetctl } = await world(t);
  for (const [line, err] of [
    ["start", /missing argument <unit>/],
    ["start --nonsense a", /unknown flag --nonsense/],
    ["nonsense", /unknown command "nonsense"/],
    ["--driver=x list-units", /unrecognized driver "x"/],
    ["--endpoint=unix://var/run/fleet.sock list-units", /is not a socket URL/],
    ["--etcd-key-prefix=/other list-units", /etcd-key-prefix/],
    ["stop --block-attempts=x a", /not a number of attempts/],
    ["verify a", /DEPRECATED/],
  ] as const) {
    t.match(await fleetctl(...line.split(" ")), { code: 2, out: "", err }, line);
  }
  t.match(await fleetctl("--version"), { code: 0, out: "fleetctl version 1.0.0\n" });
  t.match(await fleetctl("help", "journal"), {
    code: 0,
    out: /fleetctl journal \[flags\] <unit>[\s\S]*FLEETCTL_SSH_USERNAME/,
  });
  t.match(await fleetctl("--endpoint=unix:///nowhere/fleet.sock", "list-units"), {
    code: 1,
    err: /cannot reach \/nowhere\/fleet.sock \(no such socket\)/,
  });
});

test("a unit of this host is looked at here, also where the agent had to make up the machine's id", async (t) => {
  const { fleet, directory } = await world(t);
  fleet.add("a.service", "launched", options);
  writeFileSync(join(directory, "systemctl"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  mkdirSync(join(directory, "run/one"), { recursive: true });
  writeFileSync(join(directory, "run/one/logs"), join(directory, "data/unit-logs"));
  mkdirSync(join(directory, "data"));
  writeFileSync(join(directory, "data/machine-id"), `${machine}\n`);
  const environment = { FLEETCTL_ENDPOINT: fleet.endpoint, ARGOSY_RUN: join(directory, "run") };
  t.match(await call(["status", "a"], environment, { front: fleetctlFront }), { code: 1 });
  t.notOk(existsSync(join(directory, "ssh.log")), "no ssh to ourselves");
});

test("status, journal and ssh run the system's ssh, and give its exit code", async (t) => {
  const { fleetctl, fleet, ssh } = await world(t);
  fleet.add("a.service", "launched", options);
  fleet.add("b.service", "inactive", options);
  fleet.add("-Hc.service", "launched", options);
  fleet.add("a\\x2db.service", "launched", options);
  const usual = "-o ConnectTimeout=10 -l core";
  const cases: ReadonlyArray<readonly [string, string]> = [
    ["status a", `${usual} -p 22 10.0.0.1 systemctl status --no-pager -l a.service`],
    [
      "journal -f --lines 3 --sudo a",
      `${usual} -p 22 10.0.0.1 sudo journalctl --unit a.service --no-pager -n 3 --output short -f`,
    ],
    ["status ./-Hc", `${usual} -p 22 10.0.0.1 systemctl status --no-pager -l -- -Hc.service`],
    [
      "journal ./-Hc",
      `${usual} -p 22 10.0.0.1 journalctl --unit=-Hc.service --no-pager -n 10 --output short`,
    ],
    ["status a\\x2db", `${usual} -p 22 10.0.0.1 systemctl status --no-pager -l 'a\\x2db.service'`],
    ["ssh 0123", `${usual} -p 22 10.0.0.1`],
    ["--ssh-username=me ssh -A a ls -l", "-o ConnectTimeout=10 -l me -A -p 22 10.0.0.1 ls -l"],
    ["ssh --unit a --ssh-port 23 uptime", `${usual} -p 23 10.0.0.1 uptime`],
    [
      "--strict-host-key-checking=false ssh 0123",
      `-o ConnectTimeout=10 -l core -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -p 22 10.0.0.1`,
    ],
  ];
  for (const [line, expected] of cases) {
    t.match(await fleetctl(...line.split(" ")), { code: 3, err: "" }, line);
    t.same(ssh(), [expected]);
  }
  t.match(await fleetctl("status", "b"), { code: 1, err: "Unit b.service does not appear to be loaded.\n" });
  t.match(await fleetctl("journal", "c"), { code: 1, err: "Unit c.service does not exist.\n" });
  t.match(await fleetctl("ssh", "9"), { code: 1, err: /no machine or unit matches "9"/ });
  t.match(await fleetctl("--tunnel=h:23", "list-units"), { code: 1, err: /ssh to h:23 exited with 3/ });
  t.match(ssh()[0], /-L \/.*\/fleet\.sock:127\.0\.0\.1:\d+ -p 23 h echo open; cat/);
  for (const address of ["-oProxyCommand=id", "$(id)", "10.0.0.1 id"]) {
    fleet.address = address;
    t.match(await fleetctl("ssh", "0123"), { code: 1, err: /reports the invalid address/ }, address);
  }
  t.same(ssh(), [""], "none of them came to ssh");
});
