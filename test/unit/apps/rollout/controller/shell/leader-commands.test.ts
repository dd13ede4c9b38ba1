import { test } from "tap";
import { NotWrittenError } from "../../../../../../src/apps/rollout/controller/shell/controller.ts";
import { LeaderCommands } from "../../../../../../src/apps/rollout/controller/shell/leader-commands.ts";
import { sleep } from "../../../../../../src/base/sleep.ts";
import { KvError } from "../../../../../../src/store/state/errors.ts";
import { PeerHttpError } from "../../../../../../src/units/shell/peer-http.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";
import { VirtualClock } from "../../../../../support/virtual-clock.ts";

/** Sends a command through a follower to a leader that runs `attempt` for it. */
async function forward(attempt) {
  const clock = new VirtualClock();
  let attempts = 0;
  class Operations {
    async deploy() {
      return attempt(++attempts, clock);
    }
  }
  const leader = new LeaderCommands("services", {});
  leader.lead({ isClosed: false }, () => new Operations());
  const follower = new LeaderCommands("services", {
    clock,
    leader: { leader: async () => ({ self: false, url: "http://leader" }) },
    http: { request: (_url, { body }) => leader.perform(body) },
  });
  const outcome = follower.call("deploy").catch((error) => error.message);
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
const repeatable = ["list", "scale"];
const all = [...repeatable, "deploy", "rollback", "restart", "runJob", "remove"];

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
  test(`the commands that reach the next leader if the previous one ${what}`, async (t) => {
    const clock = new VirtualClock();
    const repeated = [];
    for (const operation of all) {
      let url = "http://old";
      const request = async (target, options) => {
        url = "http://new";
        return target.startsWith(url) ? { result: repeated.push(operation) } : respond(options);
      };
      const modules = { clock, leader: { leader: async () => ({ url }) }, http: { request } };
      await Promise.allSettled([
        new LeaderCommands("services", modules).call(operation),
        clock.pass(2000, 50),
      ]);
    }
    t.same(repeated, expected);
  });
