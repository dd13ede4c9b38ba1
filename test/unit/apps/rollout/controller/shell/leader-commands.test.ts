import { test } from "tap";
import { NotWrittenError } from "../../../../../../src/apps/rollout/controller/shell/controller.ts";
import { LeaderCommands } from "../../../../../../src/apps/rollout/controller/shell/leader-commands.ts";
import { highestFormat, lowestFormat } from "../../../../../../src/base/format.ts";
import { sleep } from "../../../../../../src/base/sleep.ts";
import { effectOf } from "../../../../../../src/host/routes/core/leader-command.ts";
import { KvError } from "../../../../../../src/store/state/errors.ts";
import { PeerHttpError } from "../../../../../../src/units/shell/peer-http.ts";
import { commandOf, receive, send } from "../../../../../support/leader-commands.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";
import { VirtualClock } from "../../../../../support/virtual-clock.ts";

const services = { name: "services" };

/** Sends a command through a follower to a leader that runs `attempt` for it. */
async function forward(attempt) {
  const clock = new VirtualClock();
  let attempts = 0;
  class Operations {
    async deploy() {
      return attempt(++attempts, clock);
    }
  }
  const leader = new LeaderCommands(services, {});
  leader.lead({ isClosed: false }, () => new Operations());
  const follower = new LeaderCommands(services, {
    clock,
    format: () => highestFormat,
    leader: { leader: async () => ({ self: false, url: "http://leader" }) },
    http: { request: (url, { body }) => receive(leader, url, body) },
  });
  const outcome = send(follower, "POST /deploys").catch((error) => error.message);
  await clock.pass(20_000, 50);
  return { outcome: await outcome, attempts };
}

test("a leader that is deposed during a command says that it wrote nothing", async (t) => {
  const world = await servicesWorld(t);
  const deploy = world.call("deploy", [spec("web")], false).catch((error) => error);
  await world.replaceLeader();
  t.ok((await deploy) instanceof NotWrittenError);
});

test("a command that wrote nothing is repeated, also after a slow attempt", async (t) => {
  const result = await forward(async (attempt, clock) => {
    if (attempt > 1) return "deployed";
    await sleep(clock, 6000);
    throw new NotWrittenError();
  });
  t.same(result, { outcome: "deployed", attempts: 2 });
});

test("it fails with its cause after a few seconds", async (t) => {
  const { outcome } = await forward(() => Promise.reject(new NotWrittenError()));
  t.match(outcome, "nothing was written");
});

test("a write with an unknown outcome is not repeated", async (t) => {
  const result = await forward(() => Promise.reject(new KvError("kv.timeout", "timed out")));
  t.match(result, { outcome: "the store did not confirm the request", attempts: 1 });
});

const failure = (detail) => Promise.reject(new PeerHttpError("failed", { status: null, ...detail }));
const rejection = async (code) => ({ error: { code, message: "rejected" } });
const repeatable = ["GET /services", "POST /services/:name/scale"];
const all = [
  ...repeatable,
  "POST /deploys",
  "POST /services/:name/rollback",
  "POST /services/:name/restart",
  "POST /services/:name/runs",
  "DELETE /services/:name",
];

for (const [what, respond, expected] of [
  ["refuses the connection", () => failure({ isUnsent: true }), all],
  ["no longer leads", async () => ({ elsewhere: true }), all],
  ["resets the connection", () => failure({}), repeatable],
  ["responds with status 503", () => failure({ status: 503 }), repeatable],
  [
    "is silent",
    ({ signal }) => new Promise((_, reject) => signal.addEventListener("abort", reject)),
    repeatable,
  ],
  ["cannot confirm its write", () => rejection("services.unavailable"), repeatable],
  ["rejects the command", () => rejection("services.conflict"), []],
])
  for (const format of [lowestFormat, highestFormat])
    test(`in format ${format}, the commands that reach the next leader if the previous one ${what}`, async (t) => {
      const clock = new VirtualClock();
      const repeated = [];
      for (const key of all) {
        let url = "http://old";
        const request = async (target, options) => {
          url = "http://new";
          return target.startsWith(url) ? { result: repeated.push(key) } : respond(options);
        };
        const modules = {
          clock,
          format: () => format,
          leader: { leader: async () => ({ url }) },
          http: { request },
        };
        await Promise.allSettled([send(new LeaderCommands(services, modules), key), clock.pass(2000, 50)]);
      }
      t.same(repeated, expected);
    });

test("the leader confines a deployer, whatever another agent has forwarded", async (t) => {
  const target = (grant) => ({ list: async () => ({ grant }), rebalance: async () => "moved" });
  const leader = new LeaderCommands({ ...services, confine: (_all, grant) => target(grant) }, {});
  leader.lead({ isClosed: false }, () => target(null));
  const grant = { projects: ["shop"] };
  const run = (command, request) =>
    receive(leader, "/services", {
      command: command.replace(" ", " /argosy/v1"),
      request: { body: {}, ...request },
    });
  t.same(await run("GET /services", { grant }), { result: { grant } });
  t.same(await run("POST /rebalance", {}), { result: "moved" });
  t.match(await run("POST /rebalance", { grant }), { error: { code: "services.forbidden" } });
  t.match(await run("POST /unknown", {}), { error: { message: /does not know this command/ } });
});

test("a dry run is a read", async (t) => {
  const deploy = commandOf("POST /deploys");
  t.equal(effectOf(deploy, { body: { dryRun: true } }), "read");
  t.equal(effectOf(deploy, { body: { dryRun: false } }), "change");
  t.equal(effectOf(commandOf("POST /rebalance"), { body: { dryRun: true } }), "change", "unless it has none");
});
