/** A clustered database in the world of services-world.ts. Its members elect a primary, and every stop is recorded. */
import { servicesWorld, spec } from "./services-world.ts";

export const host = {
  offer: { features: ["overlay", "systemd", "podman", "volumes"] },
  isProbed: true,
};

export const db = (command = "good", more = {}) =>
  spec("db", command, {
    replicas: 3,
    volumes: [{ source: "data", target: "/data", readOnly: false }],
    primary: { type: "tcp", port: 8008 },
    ...more,
  });

/** Services of one Compose file. */
export const siblings = (setting, names = ["db1", "db2", "db3"]) =>
  names.map((name) => ({
    name,
    container: { image: "localhost/db", command: [setting] },
    volumes: [{ source: `${name}-data`, target: "/data" }],
    rollout: { healthyForMs: 100, deadlineMs: 5000 },
  }));

export async function databaseWorld(t, names = ["h1", "h2", "h3"]) {
  const world = await servicesWorld(t, Object.fromEntries(names.map((name) => [name, host])));
  const members = () => [...world.running].filter(([unit]) => unit.startsWith("db")).map(([, each]) => each);
  const stable = () => members().filter((each) => each.state().health === "stable");
  /** Of healthy members. `others` is the number that were stable at that moment. */
  const stops = [];
  const remove = world.running.delete.bind(world.running);
  world.running.delete = (unit) => {
    const member = world.running.get(unit);
    if (stable().includes(member))
      stops.push({ host: member.host, primary: member.state().primary, others: stable().length - 1 });
    return remove(unit);
  };
  return {
    ...world,
    stops,
    stable,
    on: (name) => members().find((each) => each.host === name),
    receivers: () =>
      world
        .endpoints("db")
        .replicas.map(({ machine }) => machine)
        .join(" "),
    /** `pass`, with elections. */
    async run(ms = 4000) {
      for (let left = ms; left > 0; left -= 200) {
        if (!members().some((each) => each.state().primary))
          stable()
            .find((each) => each.state().primary === false)
            ?.setPrimary(true);
        await world.pass(200);
      }
    },
    deployFile(specs, { force = false, dryRun = false } = {}) {
      const application = { compose: true, source: "file", services: specs.map(({ name }) => name) };
      return world.call("deploy", specs, dryRun, {}, application, undefined, force);
    },
    powerOff(name) {
      const before = stops.length;
      world.powerOff(name);
      stops.length = before;
    },
  };
}
