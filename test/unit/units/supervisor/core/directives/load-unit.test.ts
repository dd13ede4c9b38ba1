/** Whole unit files: defaults, resets, contradictions, and what is passed over; as systemd 252 showed them. */
import { test } from "tap";
import { loadUnit } from "../../../../../../src/units/supervisor/core/directives/load-unit.ts";
import type { UsableUnit } from "../../../../../../src/units/supervisor/core/directives/loaded-unit.ts";
import type { ServiceSettings } from "../../../../../../src/units/supervisor/core/directives/service-settings.ts";
import { specifierHost } from "../../../../../support/specifier-host.ts";

function load(text: string, name = "a.service"): UsableUnit {
  const unit = loadUnit(name, text, specifierHost);
  if (unit.load !== "loaded") throw new Error(unit.problem);
  return unit;
}

function service(lines: string, name?: string): ServiceSettings {
  const { body } = load(`[Service]\nExecStart=/bin/true\n${lines}`, name);
  if (body.type !== "service") throw new Error(body.type);
  return body.service;
}

test("a unit of fleet's first days", async (t) => {
  const text = `[Unit]
Description=Web %i
After=docker.service
Requires=docker.service

[Service]
TimeoutStartSec=0
KillMode=none
EnvironmentFile=-/etc/environment
ExecStartPre=-/usr/bin/docker kill web-%i
ExecStart=/usr/bin/docker run --name web-%i \\
  # a comment
  -p 80:80 \\
  nginx
ExecStop=/usr/bin/docker stop web-%i

[X-Fleet]
Conflicts=web@*.service
`;
  const unit = load(text, "web@1.service");
  t.strictSame(unit.complaints, []);
  t.match(unit.unit, {
    description: "Web 1",
    dependencies: { after: ["docker.service"], requires: ["docker.service"] },
    startLimit: { intervalMs: 10_000, burst: 5 },
  });
  t.match(unit.body, {
    service: {
      type: "simple",
      startTimeoutMs: null,
      stopTimeoutMs: 90_000,
      abortTimeoutMs: 90_000,
      restartDelayMs: 100,
      kill: { mode: "none", signal: 15, restartSignal: 15, finalSignal: 9 },
      exec: {
        environmentFiles: [{ path: "/etc/environment", optional: true }],
        workingDirectory: { path: "/", optional: false },
        umask: 0o022,
        standardOutput: { type: "journal" },
      },
      commands: {
        startPre: [{ path: "/usr/bin/docker", ignoreFailure: true }],
        start: [{ words: ["/usr/bin/docker", "run", "--name", "web-1", "-p", "80:80", "nginx"] }],
      },
    },
  });
  t.strictSame(JSON.parse(JSON.stringify(unit)), unit, "is plain data");
});

test("what follows from the rest", async (t) => {
  t.match(service("Type=oneshot"), { startTimeoutMs: null, notifyAccess: "none" });
  t.match(service("Type=oneshot\nTimeoutStartSec=5"), { startTimeoutMs: 5000 });
  t.match(service("Type=notify"), { notifyAccess: "main", startTimeoutMs: 90_000 });
  t.match(service("WatchdogSec=5\nNotifyAccess=none"), { notifyAccess: "main", watchdogMs: 5000 });
  t.match(service("TimeoutStopSec=5"), { stopTimeoutMs: 5000, abortTimeoutMs: 5000 });
  t.match(service("TimeoutSec=0"), { startTimeoutMs: null, stopTimeoutMs: null, abortTimeoutMs: null });
  t.match(service("KillSignal=INT"), { kill: { signal: 2, restartSignal: 2 } });
  t.match(service("PIDFile=x.pid\nRestart=always"), { pidFile: "/run/x.pid", restart: "always" });
  t.match(service("StartLimitBurst=3"), { type: "simple" });
});

test("an empty value resets lists and some others", async (t) => {
  const { exec, commands, kill } = service(`ExecStartPre=/bin/a
ExecStartPre=
ExecStartPre=/bin/b
Environment=A=1 "B=x y"
Environment=
Environment=C=3 'D=a\\nb' E=%n 1F=x G
UMask=077
UMask=
KillMode=mixed
KillMode=
Nice=5
Nice=`);
  t.strictSame(
    commands.startPre.map((command) => command.path),
    ["/bin/b"],
  );
  t.strictSame(exec.environment, [
    { name: "C", value: "3" },
    { name: "D", value: "a\nb" },
    { name: "E", value: "a.service" },
  ]);
  t.match(
    { umask: exec.umask, nice: exec.nice, mode: kill.mode },
    { umask: 0o077, nice: null, mode: "control-group" },
  );
});

test("limits, lists of exits, directories, resources", async (t) => {
  const { exec, successExitStatus, resources } = service(`LimitNOFILE=1K
LimitNPROC=10:20
LimitAS=1G512M
LimitCPU=1.5s
LimitNICE=+5
LimitCORE=20:10
LimitSTACK=5:infinity
SuccessExitStatus=TEMPFAIL 250 SIGKILL TERM 15 300 CHDIR
RuntimeDirectory=a b:c /x ../y
RuntimeDirectoryMode=0700
MemoryMax=1G 512M
MemoryHigh=50.5%
CPUQuota=150.5%
TasksMax=infinity`);
  t.strictSame(
    exec.limits.map(({ name, soft, hard }) => [name, soft, hard]),
    [
      ["NPROC", 10, 20],
      ["AS", 1_610_612_736, 1_610_612_736],
      ["CPU", 2, 2],
      ["NICE", 15, 15],
      ["STACK", 5, null],
    ],
  );
  t.strictSame(successExitStatus, { codes: [75, 250, 15, 200], signals: [9, 15] });
  t.strictSame(exec.directories, [
    { kind: "runtime", path: "a", links: [], mode: 0o700 },
    { kind: "runtime", path: "b", links: ["c"], mode: 0o700 },
  ]);
  t.match(resources, {
    memoryMax: 1_610_612_736,
    memoryHigh: { share: 0.505 },
    cpuQuota: 1.505,
    tasksMax: "infinity",
  });
});

test("units that cannot be used", async (t) => {
  const start = "ExecStart=/bin/true\n";
  const cases: [text: string, load: string, problem: RegExp][] = [
    ["", "bad-setting", /no ExecStart= or ExecStop=/],
    ["ExecStop=/bin/true", "bad-setting", /RemainAfterExit/],
    [`${start}${start}`, "bad-setting", /more than one ExecStart=/],
    [`Type=oneshot\nRestart=always\n${start}`, "bad-setting", /Restart=always/],
    [`WorkingDirectory=x\n${start}`, "bad-setting", /WorkingDirectory=/],
    [`User=%z\n${start}`, "bad-setting", /User=/],
    [`${start}[Unit\n`, "error", /header/],
  ];
  for (const [text, state, problem] of cases) {
    t.match(loadUnit("a.service", `[Service]\n${text}`, specifierHost), { load: state, problem }, text);
  }
  t.match(loadUnit("a.mount", "", specifierHost), { load: "bad-setting", problem: /mount/ });
});

test("what is passed over is complained of, except X-", async (t) => {
  const { complaints, unit } = load(`[Service]
ExecStart=/bin/true
Foo=1
X-Foo=1
ProtectHome=yes
Slice=web.slice
Delegate=yes
Nice=-30
no equals sign
[Foo]
A=1
[X-Bar]
B=1
[Unit]
After=b.service c log@.service log@%i.service
After=
ConditionPathExists=|!/foo//bar
ConditionPathExists=rel
`);
  t.strictSame(
    complaints.map(({ place }) => place),
    [
      "line 9",
      "[Service] Foo=",
      "[Service] ProtectHome=",
      "[Service] Slice=",
      "[Service] Delegate=",
      "[Service] Nice=",
      "[Foo] A=",
      "[Unit] After=",
      "[Unit] ConditionPathExists=",
    ],
  );
  t.strictSame(unit.dependencies.after, ["b.service", "log@a.service"]);
  t.strictSame(unit.conditions, [
    { test: "PathExists", parameter: "/foo/bar", negated: true, triggering: true },
  ]);
});

test("timers", async (t) => {
  const timer = (lines: string) => loadUnit("a.timer", `[Timer]\n${lines}`, specifierHost);
  t.match(timer("OnBootSec=5min\nOnCalendar=daily\nOnCalendar=bogus\nAccuracySec=1us\nPersistent=yes"), {
    load: "loaded",
    complaints: [{ place: "[Timer] OnCalendar=" }],
    body: {
      timer: {
        unit: "a.service",
        persistent: true,
        triggers: [
          { base: "boot", delayMs: 300_000 },
          { type: "calendar", text: "daily" },
        ],
      },
    },
  });
  t.match(timer("OnCalendar=daily\nOnActiveSec=\nOnUnitActiveSec=1h\nUnit=b.target"), {
    body: { timer: { unit: "b.target", triggers: [{ base: "unit-active", delayMs: 3_600_000 }] } },
  });
  t.match(timer("Unit=b.service"), { load: "bad-setting", problem: /would never elapse/ });
});

test("sockets", async (t) => {
  const socket = (lines: string) => loadUnit("a.socket", `[Socket]\n${lines}`, specifierHost);
  const lines = ["/run//%p.sock", "80", "1.2.3.4:5", "[::1]:5", "@abs", "a:b", "99999"].map(
    (to) => `ListenStream=${to}`,
  );
  const unit = socket(
    `${lines.join("\n")}\nListenDatagram=5\nListenFIFO=/run/f\nListenFIFO=rel\nSocketMode=0600`,
  );
  t.match(unit, {
    complaints: [{ problem: /"a:b"/ }, { problem: /"99999"/ }, { problem: /"rel"/ }],
    body: { socket: { unit: "a.service", descriptorName: "a.socket", mode: 0o600 } },
  });
  t.strictSame(unit.load === "loaded" && unit.body.type === "socket" && unit.body.socket.listen, [
    { kind: "stream", address: { type: "path", path: "/run/a.sock" } },
    { kind: "stream", address: { type: "ip", host: "::", port: 80 } },
    { kind: "stream", address: { type: "ip", host: "1.2.3.4", port: 5 } },
    { kind: "stream", address: { type: "ip", host: "::1", port: 5 } },
    { kind: "stream", address: { type: "abstract", name: "abs" } },
    { kind: "datagram", address: { type: "ip", host: "::", port: 5 } },
    { kind: "fifo", path: "/run/f" },
  ]);
  t.match(socket("ListenStream=80\nListenStream="), { load: "bad-setting", problem: /no Listen/ });
  t.match(socket("ListenStream=80\nAccept=yes"), { load: "bad-setting", problem: /Accept=yes/ });
});
