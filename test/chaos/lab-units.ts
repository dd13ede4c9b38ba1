/**
 * Units and subnets beside the keys: some units run on the hosts while everything is done to these, and afterwards the marks that
 * their processes left tell whether one ever ran twice at one time (the fence's promise). Subnets are judged by what the
 * hosts themselves were told.
 */
import type { AgentStatus } from "../../src/cluster/status/document.ts";
import { checkRunOnce } from "../checker/intervals.ts";
import { tell } from "../checker/violation.ts";
import { livesOf } from "../lab/copies.ts";
import type { Host } from "../lab/hosts.ts";
import { until } from "../support/until.ts";
import type { Companions } from "./site.ts";

const units = ["one", "two", "three", "four"] as const;
const beatPath = "/usr/local/bin/beat";
/** While it lives it adds a line with its start's id and the time, 20 times a second. */
const beat = `#!/bin/bash
# A read that times out is a sleep without a new process.
exec 3<> <(:)
while :; do echo "$INVOCATION_ID $EPOCHREALTIME" >>/var/beat-$1; read -t 0.05 -u 3; done
`;
const withinMs = 240_000;

/** Gives the agents of `hosts` units to run and a network to share. They must serve already; `program` is the executable there. */
export async function startCompanions(hosts: readonly Host[], program: string): Promise<Companions> {
  const first = hosts[0]!;
  for (const host of hosts) {
    host.write(beatPath, beat);
    await host.must(`chmod +x ${beatPath}`);
  }
  const config = '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}';
  await first.must([program, "net", "config", "set", config]);
  for (const unit of units) {
    first.write(
      `/root/${unit}.service`,
      `[Service]\nExecStart=${beatPath} ${unit}\n\n[X-Fleet]\nLost=stop\n`,
    );
    await first.must([program, "unit", "start", `/root/${unit}.service`]);
  }
  return {
    async judge() {
      const spans = units.flatMap((unit) =>
        livesOf(unit, hosts).map(({ host, id, from, to }) => ({
          thing: `${unit}.service`,
          holder: `${host} (${id.slice(0, 8)})`,
          fromMs: from * 1000,
          untilMs: to * 1000,
        })),
      );
      const problems = checkRunOnce(spans).map(tell);
      if (spans.length < units.length) problems.push(`only ${spans.length} units ever ran`);
      const subnets = await subnetsOf(hosts, program).catch((error: Error) => {
        problems.push(`subnets: ${error.message}`);
        return 0;
      });
      return { problems, judged: `${spans.length} lives of ${units.length} units, ${subnets} subnets` };
    },
  };
}

/** How many subnets there are; rejects if two hosts say that they have the same. */
async function subnetsOf(hosts: readonly Host[], program: string): Promise<number> {
  return until(
    "every agent that runs has a subnet of its own",
    async () => {
      const own: string[] = [];
      for (const host of hosts) {
        const outcome = await host.exec([program, "status", "-o", "json"]);
        if (outcome.code !== 0) continue;
        const { subnets } = JSON.parse(outcome.stdout) as AgentStatus;
        const mine = subnets.filter(({ self }) => self);
        if (mine.length !== 1) return undefined;
        own.push(...mine.map(({ subnet }) => subnet));
      }
      if (new Set(own).size !== own.length) throw new Error(`two hosts have one subnet: ${own.join(" ")}`);
      return own.length;
    },
    { withinMs, everyMs: 500 },
  );
}
