/**
 * A whole agent, and machines that run units on fake hosts: their reconcilers are real, reports and registry go over the agent's own ports. For
 * clients of fleet, which see no difference to machines with systemd.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { NodePeerHttp } from "../../src/units/shell/peer-http.ts";
import type { UnitsModule } from "../../src/units/shell/units.ts";
import { startCluster, type TestCluster } from "./agents.ts";
import { FakeUnitHost } from "./fake-unit-host.ts";
import { noPass } from "./no-pass.ts";
import { startUnits } from "./start-units.ts";
import { until } from "./until.ts";

export interface FleetMachine {
  readonly id: string;
  readonly host: FakeUnitHost;
}

export interface FleetWorld {
  /** The client port of the agent. */
  readonly url: string;
  /** fleet's unix socket, as a URL. */
  readonly socket: string;
  readonly machines: readonly FleetMachine[];
  close(): Promise<void>;
}

/** Ready to take units. `stepMs` is what each step of a host takes. */
export async function startFleetWorld(count: number, { stepMs = 20 } = {}): Promise<FleetWorld> {
  const directory = mkdtempSync(joinPath(tmpdir(), "argosy-fleet-"));
  const socket = joinPath(directory, "fleet.sock");
  const cluster = await startCluster(1, { "fleet-socket": socket });
  const url = `http://${cluster.agents[0]!.endpoint}`;
  const modules: UnitsModule[] = [];
  const close = async (): Promise<void> => {
    for (const module of modules) await module.close();
    await cluster.close();
    rmSync(directory, { recursive: true });
  };
  try {
    const machines: FleetMachine[] = [];
    for (let number = 1; number <= count; number++) {
      const machine = {
        id: String(number).repeat(32),
        host: new FakeUnitHost({ stepMs: () => stepMs }, { clock: systemClock }),
      };
      machines.push(machine);
      modules.push(await join(cluster, url, machine, number));
    }
    await until("all machines are known", async () => {
      const answer = await fetch(`${url}/fleet/v1/machines`);
      const { machines: live = [] } = (await answer.json()) as { machines?: object[] };
      return live.length === count;
    });
    return { url, socket: `unix://${socket}`, machines, close };
  } catch (error) {
    await close();
    throw error;
  }
}

function join(
  cluster: TestCluster,
  url: string,
  { id, host }: FleetMachine,
  number: number,
): Promise<UnitsModule> {
  return startUnits(
    {
      machineId: id,
      incarnation: id,
      name: `h${number}`,
      primaryIp: `10.0.0.${number}`,
      metadata: { number: String(number) },
      agentTtlMs: 30_000,
    },
    {
      kv: cluster.agents[0]!.agent.kv,
      driver: host.connect(),
      leader: { leader: async () => ({ url, self: false }) },
      clock: systemClock,
      logger: silent,
      http: new NodePeerHttp({ pass: noPass }),
    },
  );
}
