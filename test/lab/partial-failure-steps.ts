/**
 * A host that half fails is named and taken out, and examples/postgres-ha accepts writes again while the fault lasts.
 * test/simulation/faulty-hosts.test.ts has the other faults and roles, and test/bench/availability.ts runs them on lab hosts.
 */
import type { FailoverCluster, Role } from "./failover-cluster.ts";
import { type Lab, until } from "./hosts.ts";
import { faults, hostProblems, inject, namesFault, readmit } from "./partial-failures.ts";
import type { Steps } from "./steps.ts";

const polling = { everyMs: 1000 };

/** One fault for each way in which a host's checks can fail, and the roles of its host. */
const cases: Record<string, readonly Role[]> = {
  "full-disk": ["standby"],
  "hung-disk": ["leader"],
  "blocked-overlay": ["leader", "holder", "primary"],
  "large-packets": ["holder"],
};

async function doctorOn(host) {
  const { stdout } = await host.exec(["agent", "doctor", "-o", "json"]);
  return Object.fromEntries(JSON.parse(stdout).checks.map((check) => [check.id, check]));
}

const commandsDuring = {
  async "hung-disk"(t, { faulty: [host] }) {
    const { disk, fsync, replicas } = await doctorOn(host);
    t.match(disk.findings, [{ problem: /does not respond/ }], "agent doctor names the disk, and exits");
    t.same([fsync.status, replicas.status], ["skipped", "skipped"]);
  },
  async "blocked-overlay"(t, cluster) {
    const [host] = cluster.faulty;
    const { agent, replicas } = await doctorOn(host);
    t.match(JSON.stringify(agent.findings), "allow UDP port 8472");
    t.match(replicas.skipped, [/is cut off/]);
    t.match(await cluster.shell("agent ingress status"), new RegExp(`^${host.name} +evicted `, "m"));
    t.match(await cluster.shell(`agent machine undrain ${host.name}`), "is listed as faulty");
    t.match(await cluster.shell("agent service scale web.shop 2"), "2 of 2 replicas healthy");
  },
};

export function addPartialFailureSteps(steps: Steps, lab: Lab, cluster: FailoverCluster): void {
  for (const [name, roles] of Object.entries(cases))
    steps.add(`${name} on the ${roles.join("+")}`, async (t) => {
      const fault = faults.find((each) => each.name === name)!;
      const repair = await inject(lab, cluster, fault, roles);
      try {
        const { subject } = await until(
          "the status names the host",
          async () => (await hostProblems(cluster))?.find((problem) => namesFault(cluster, problem)),
          polling,
        );
        await until(
          `the primary is not on ${subject}`,
          async () => (await cluster.primary()).name !== subject,
          polling,
        );
        await cluster.writes();
        await commandsDuring[name]?.(t, cluster);
      } finally {
        await repair();
      }
      await readmit(cluster);
      t.same(await cluster.lostRows(), [], "no acknowledged row is lost");
    });
}
