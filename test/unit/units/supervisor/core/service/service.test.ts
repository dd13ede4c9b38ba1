/** The life of a service. What the first table expects was seen on systemd 252: commands run, in this order, and the result. */
import { test } from "tap";
import { ServiceWorld } from "./service-world.ts";
import { type ServiceText, serviceSettings } from "./settings.ts";

const stops = { stop: ["ok"], stopPost: ["ok"] };

/** What is run and signalled after a start, and after a stop if there is one, up to the end. */
const lives: Array<[what: string, settings: ServiceText, story: string, end: string]> = [
  ["ends well", { commands: { start: ["ok"], ...stops } }, "start stop stopPost", "dead success"],
  [
    "fails: no stop commands",
    { commands: { start: ["exit 1"], ...stops } },
    "start stopPost",
    "failed exit-code",
  ],
  ["is killed", { commands: { start: ["signal 9"], ...stops } }, "start stopPost", "failed signal"],
  [
    "is asked to go by somebody",
    { commands: { start: ["signal 15"], ...stops } },
    "start stop stopPost",
    "dead success",
  ],
  [
    "has no program: a simple one has started all the same",
    { commands: { start: ["missing"], startPost: ["ok"], ...stops } },
    "start startPost stopPost",
    "failed exit-code",
  ],
  [
    "has no program: exec notices",
    { type: "exec", commands: { start: ["missing"], startPost: ["ok"], ...stops } },
    "start stopPost",
    "failed exit-code",
  ],
  [
    "fails before it starts",
    { commands: { startPre: ["ok", "exit 1", "ok"], start: ["run"], ...stops } },
    "startPre startPre stopPost",
    "failed exit-code",
  ],
  [
    "fails right after it started",
    { commands: { start: ["run"], startPost: ["exit 1"], ...stops } },
    "start startPost signal 15 to all stopPost",
    "failed exit-code",
  ],
  [
    "is not to run now",
    { commands: { condition: ["exit 3"], start: ["run"], ...stops } },
    "condition stopPost",
    "dead exec-condition",
  ],
  [
    "its condition fails",
    { commands: { condition: ["exit 255"], start: ["run"], ...stops } },
    "condition stopPost",
    "failed exit-code",
  ],
  [
    "does several things",
    { type: "oneshot", commands: { start: ["ok", "ok"], ...stops } },
    "start start stop stopPost",
    "dead success",
  ],
  [
    "fails at the first of them",
    { type: "oneshot", commands: { start: ["exit 1", "ok"], ...stops } },
    "start stopPost",
    "failed exit-code",
  ],
  [
    "may fail",
    { type: "oneshot", commands: { start: ["-exit 1", "ok"], ...stops } },
    "start start stop stopPost",
    "dead success",
  ],
  [
    "is never ready",
    { type: "notify", startTimeoutMs: 1000, commands: { start: ["run"], ...stops } },
    "start signal 15 to all stopPost",
    "failed timeout",
  ],
  [
    "leaves before it is ready",
    { type: "notify", commands: { start: ["ok"], ...stops } },
    "start stopPost",
    "failed protocol",
  ],
  [
    "forks nobody",
    { type: "forking", commands: { start: ["fork nothing"], ...stops } },
    "start stop stopPost",
    "dead success",
  ],
  [
    "cannot fork",
    { type: "forking", commands: { start: ["exit 1"], ...stops } },
    "start stopPost",
    "failed exit-code",
  ],
  [
    "writes no pid file",
    { type: "forking", pidFile: "/run/pid", startTimeoutMs: 1000, commands: { start: ["fork"], ...stops } },
    "start signal 15 to all stopPost",
    "failed timeout",
  ],
  [
    "leaves a helper behind",
    { commands: { start: ["leave"], ...stops } },
    "start stop signal 15 to all stopPost",
    "dead success",
  ],
  [
    "its last command fails",
    { commands: { start: ["ok"], stopPost: ["exit 1"] } },
    "start stopPost",
    "failed exit-code",
  ],
  [
    "has had its time",
    { runtimeMaxMs: 1000, commands: { start: ["run"], ...stops } },
    "start stop signal 15 to all stopPost",
    "failed timeout",
  ],
  [
    "is silent",
    { watchdogMs: 1000, commands: { start: ["run"], ...stops } },
    "start signal 6 to all stopPost",
    "failed watchdog",
  ],
];

const stopped: typeof lives = [
  [
    "runs",
    { commands: { start: ["run"], ...stops } },
    "start stop signal 15 to all stopPost",
    "dead success",
  ],
  [
    "is not watched while it shuts down",
    { watchdogMs: 105, commands: { start: ["run"], ...stops } },
    "start stop signal 15 to all stopPost",
    "dead success",
  ],
  [
    "is deaf",
    { stopTimeoutMs: 1000, commands: { start: ["deaf"] } },
    "start signal 15 to all signal 9 to all",
    "failed timeout",
  ],
  [
    "its stop command fails",
    { commands: { start: ["run"], stop: ["exit 1", "ok"] } },
    "start stop signal 15 to all",
    "failed exit-code",
  ],
  [
    "prepares its start",
    { commands: { startPre: ["run"], start: ["run"], ...stops } },
    "startPre signal 15 to all stopPost",
    "failed signal",
  ],
  [
    "remains after its end",
    { remainAfterExit: true, commands: { start: ["ok"], ...stops } },
    "start stop stopPost",
    "dead success",
  ],
  ["mixed", { kill: { mode: "mixed" }, commands: { start: ["run"] } }, "start signal 15", "dead success"],
  ["process", { kill: { mode: "process" }, commands: { start: ["run"] } }, "start signal 15", "dead success"],
  [
    "none",
    { kill: { mode: "none" }, commands: { start: ["run"], ...stops } },
    "start stop stopPost",
    "dead success",
  ],
  [
    "failed and waits for its restart",
    { restart: "always", restartDelayMs: 5000, commands: { start: ["exit 1"] } },
    "start",
    "dead exit-code",
  ],
];

const told = (world: ServiceWorld): string => world.story.filter((word) => !word.startsWith("[")).join(" ");
const stateOf = ({ data }: ServiceWorld): string => `${data.phase} ${data.result}`;

test("services that end by themselves", async (t) => {
  for (const [what, text, story, end] of lives) {
    const world = new ServiceWorld(serviceSettings(text));
    world.tell({ type: "start" });
    world.pass(60_000);
    t.equal(told(world), story, what);
    t.equal(stateOf(world), end, what);
    t.equal(world.service.wakeAt, null, `${what}: nothing is left to wait for`);
  }
});

test("services that are stopped", async (t) => {
  for (const [what, text, story, end] of stopped) {
    const world = new ServiceWorld(serviceSettings(text));
    world.tell({ type: "start" });
    world.pass(100);
    world.tell({ type: "stop" });
    world.pass(60_000);
    t.equal(told(world), story, what);
    t.equal(stateOf(world), end, what);
  }
});

test("another process may go on with a service at any moment", async (t) => {
  for (const [what, text, story, end] of [...lives, ...stopped]) {
    const world = new ServiceWorld(serviceSettings(text));
    const stops = stopped.some(([name]) => name === what);
    world.tell({ type: "start" });
    for (let ms = 0; ms < 60_000; ms += ms < 200 ? 1 : 100) {
      if (stops && ms === 100) world.tell({ type: "stop" });
      world.pass(ms < 200 ? 1 : 100);
      // Each next one gives a silent service its whole time again.
      if (ms < 30_000) world.takeOver();
    }
    t.equal(told(world), story, what);
    t.equal(stateOf(world), end, what);
  }
});

test("Restart= by the way a service ended", async (t) => {
  const causes: Array<[cause: string, settings: ServiceText]> = [
    ["clean", { commands: { start: ["ok"] } }],
    ["clean signal", { commands: { start: ["signal 15"] } }],
    ["exit code", { commands: { start: ["exit 1"] } }],
    ["signal", { commands: { start: ["signal 9"] } }],
    ["timeout", { type: "notify", startTimeoutMs: 100, commands: { start: ["run"] } }],
    ["watchdog", { watchdogMs: 100, commands: { start: ["run"] } }],
  ];
  // systemd.service(5), the table of Restart=.
  const table = {
    no: [],
    always: ["clean", "clean signal", "exit code", "signal", "timeout", "watchdog"],
    "on-success": ["clean", "clean signal"],
    "on-failure": ["exit code", "signal", "timeout", "watchdog"],
    "on-abnormal": ["signal", "timeout", "watchdog"],
    "on-abort": ["signal"],
    "on-watchdog": ["watchdog"],
  } as const;
  for (const [rule, expected] of Object.entries(table)) {
    const restarted = causes.filter(([, settings]) => {
      const world = new ServiceWorld(serviceSettings({ ...settings, restart: rule as keyof typeof table }));
      world.tell({ type: "start" });
      world.pass(1000);
      return world.data.restarts > 0;
    });
    t.strictSame(
      restarted.map(([cause]) => cause),
      expected,
      rule,
    );
  }
});

test("lists of exit statuses", async (t) => {
  const after = (settings: ServiceText): ServiceWorld => {
    const world = new ServiceWorld(serviceSettings({ commands: { start: ["exit 7"] }, ...settings }));
    world.tell({ type: "start" });
    world.pass(50);
    return world;
  };
  const seven = { codes: [7], signals: [] };
  t.equal(stateOf(after({ successExitStatus: seven })), "dead success");
  t.equal(after({ restart: "always", restartPreventExitStatus: seven }).data.phase, "failed");
  t.equal(after({ restart: "no", restartForceExitStatus: seven }).data.phase, "auto-restart");
});

test("the start limit ends a row of restarts", async (t) => {
  const world = new ServiceWorld(serviceSettings({ restart: "always", commands: { start: ["exit 1"] } }));
  world.tell({ type: "start" });
  world.pass(60_000);
  t.equal(told(world), "start start start start start");
  t.equal(world.data.phase, "failed");
  world.tell({ type: "start" });
  world.pass(1000);
  t.match(told(world), /^(start ?){10}$/, "the interval is over");
  world.tell({ type: "start" });
  t.equal(world.data.phase, "failed", "a start by hand is counted, too");
  world.tell({ type: "reset-failed" });
  t.equal(stateOf(world), "dead success");
  world.tell({ type: "start" });
  t.equal(world.data.phase, "start", "unless the failure is forgotten");
});

test("a start that is asked for during a stop waits for its end, and a stop takes it back", async (t) => {
  const world = new ServiceWorld(
    serviceSettings({ commands: { start: ["run"] }, kill: { restartSignal: 1 } }),
  );
  world.tell({ type: "start" });
  world.pass(100);
  world.tell({ type: "stop" });
  world.tell({ type: "start" });
  world.pass(100);
  t.equal(told(world), "start signal 15 to all start");
  t.equal(world.data.phase, "running");
  for (const type of ["stop", "start", "stop"] as const) world.tell({ type });
  world.pass(100);
  t.equal(world.data.phase, "dead");
});

test("reload", async (t) => {
  const reload = (command: string): ServiceWorld => {
    const commands = { start: ["run"], reload: [command] };
    const world = new ServiceWorld(serviceSettings({ startTimeoutMs: 500, commands }));
    world.tell({ type: "start" });
    world.pass(100);
    world.tell({ type: "reload" });
    world.pass(1000);
    return world;
  };
  t.strictSame(reload("ok").story.slice(-4), ["reload", "[reload]", "reloaded", "[running]"]);
  for (const command of ["exit 1", "run"]) {
    const world = reload(command);
    t.ok(world.story.includes("not reloaded"), command);
    t.equal(stateOf(world), "running success", `${command}: the service does not suffer`);
  }
});

test("RuntimeMaxSec= counts from the start, whatever is reloaded", async (t) => {
  const commands = { start: ["run"], reload: ["ok"] };
  const world = new ServiceWorld(serviceSettings({ runtimeMaxMs: 1000, restart: "always", commands }));
  world.tell({ type: "start" });
  for (let i = 0; i < 4; i++) {
    world.pass(240);
    world.tell({ type: "reload" });
  }
  t.equal(world.data.phase, "reload");
  world.pass(100);
  t.equal(stateOf(world), "auto-restart timeout");
  world.pass(900);
  t.equal(stateOf(world), "running success", "the next life has the whole time again");
});

test("sd_notify", async (t) => {
  const world = new ServiceWorld(
    serviceSettings({ type: "notify", watchdogMs: 1000, startTimeoutMs: 1000, commands: { start: ["run"] } }),
  );
  const notify = (...lines: Array<[string, string]>): void => {
    world.tell({ type: "notified", message: new Map(lines) });
  };
  world.tell({ type: "start" });
  world.pass(900);
  notify(["EXTEND_TIMEOUT_USEC", "2000000"], ["STATUS", "nearly there"]);
  world.pass(1500);
  t.equal(stateOf(world), "start success", "it asked for more time");
  notify(["READY", "1"]);
  t.equal(world.data.phase, "running");
  for (let i = 0; i < 5; i++) {
    world.pass(900);
    notify(["WATCHDOG", "1"]);
  }
  t.equal(world.data.phase, "running");
  t.equal(world.data.statusText, "nearly there");
  world.pass(900);
  world.tell({ type: "taken-over" });
  world.pass(900);
  t.equal(world.data.phase, "running", "the next agent did not hear what was said before it came");
  notify(["WATCHDOG", "trigger"]);
  world.pass(100);
  t.equal(stateOf(world), "failed watchdog");
});

test("daemons that fork", async (t) => {
  const commands = { start: ["fork"], stop: ["ok"] };
  const guessed = new ServiceWorld(serviceSettings({ type: "forking", commands }));
  guessed.tell({ type: "start" });
  guessed.pass(100);
  t.match(guessed.data, { phase: "running", main: { pid: 102 } });
  guessed.end(102, { type: "code", code: 1 });
  guessed.pass(100);
  t.equal(stateOf(guessed), "failed exit-code", "its end is that of the service");

  const late = new ServiceWorld(serviceSettings({ type: "forking", pidFile: "/run/pid", commands }));
  late.tell({ type: "start" });
  late.pass(500);
  t.equal(late.data.phase, "start");
  late.pidFile = 102;
  late.pass(100);
  t.match(late.data, { phase: "running", main: { pid: 102 } });
});

test("an end that nobody saw", async (t) => {
  for (const [type, end] of [
    ["simple", "auto-restart exit-code"],
    ["oneshot", "dead success"],
  ] as const) {
    const settings = serviceSettings({ type, restart: "on-failure", commands: { start: ["run"] } });
    const world = new ServiceWorld(settings);
    world.tell({ type: "start" });
    world.pass(50);
    world.tell({ type: "over", run: 1 });
    t.equal(stateOf(world), end, type);
  }
});
