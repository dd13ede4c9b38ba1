/**
 * `etcdctl endpoint health`: a linearizable read of a key that nobody has, and no alarm. Who may not read the key is served all the same. etcd looks
 * at alarms since 3.5.
 */
import { performance } from "node:perf_hooks";
import { durationText } from "../../../../base/duration.ts";
import { KvError } from "../../../../store/state/errors.ts";
import { AlarmAction, AlarmType } from "../../../../store/state/wire/admin-messages.ts";
import type { Call, Handler } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import type { EndpointHealth } from "../print/answers.ts";
import { show } from "../print/show.ts";
import { refusalOf, sayWhy } from "../refusal.ts";
import { type Servers, type Target, withTarget } from "../servers.ts";
import { everyEndpoint } from "./each.ts";

const key = Buffer.from("health");

export const handleHealth: Handler = async (call) => {
  const { given, terminal } = call;
  const all: EndpointHealth[] = [];
  const ask = async (target: Target): Promise<void> => {
    const found = await healthOf(call, target);
    all.push(found);
    if (given.text("write-out") === "simple") terminal.complain(sentence(found));
  };
  await Promise.all((await everyEndpoint(call)).map(ask));
  if (given.text("write-out") !== "simple") await show(call, "endpointHealth", all);
  if (all.some(({ health }) => !health)) throw new CtlError(exitCode.failed, "unhealthy cluster");
};

async function healthOf(call: Call, target: Target): Promise<EndpointHealth> {
  const endpoint = target.endpoints[0]!;
  const start = performance.now();
  const took = (): string => durationText(performance.now() - start);
  try {
    return await withTarget(call, target, async (servers) => {
      await readKey(servers);
      const answered = { endpoint, took: took() };
      const error = await alarmProblem(servers);
      return { ...answered, health: error === "", error };
    });
  } catch (error) {
    if (error instanceof KvError) {
      sayWhy(error, call.terminal);
      return { endpoint, health: false, took: took(), error: refusalOf(error) };
    }
    if (error instanceof CtlError) return { endpoint, health: false, took: took(), error: error.message };
    throw error;
  }
}

async function readKey({ kv, options }: Servers): Promise<void> {
  try {
    await kv.range({ key }, options);
  } catch (error) {
    if (!(error instanceof KvError) || error.code !== "auth.permission-denied") throw error;
  }
}

/** Empty if no alarm is raised. With a blank at the end, as etcd has it. */
async function alarmProblem({ kv, options }: Servers): Promise<string> {
  const all = { action: AlarmAction.GET, memberID: 0n, alarm: AlarmType.NONE };
  try {
    const { alarms } = await kv.call("Alarm", all, options);
    if (alarms.length === 0) return "";
    return `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmNames.get(alarm) ?? "UNKNOWN"} `).join("")}`;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return "Unable to fetch the alarm list";
  }
}

const alarmNames: ReadonlyMap<number, string> = new Map([
  [AlarmType.NOSPACE, "NOSPACE"],
  [AlarmType.CORRUPT, "CORRUPT"],
]);

function sentence({ endpoint, health, took, error }: EndpointHealth): string {
  return health
    ? `${endpoint} is healthy: successfully committed proposal: took = ${took}`
    : `${endpoint} is unhealthy: failed to commit proposal: ${error}`;
}
