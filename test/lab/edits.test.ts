/** A few sequences of test/simulation/edits on real hosts, through the CLI and against the same model. */
import tap, { test } from "tap";
import type { ProcessEvent, Result } from "../simulation/edits/events.ts";
import { type Driver, Sequence } from "../simulation/edits/sequence.ts";
import {
  type Command,
  commandLine,
  composeText,
  exact,
  mountText,
  type Program,
} from "../simulation/edits/steps.ts";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, call, run, shareMounts } from "./secured-hosts.ts";

tap.setTimeout(900_000);

/** A process takes its project from the file, so a seed must not name a file that stays in the default project. */
const seeds = process.env.EDITS_SEEDS?.split(",").map(Number) ?? [3, 53];

/** It reports through a FIFO, which works on a read-only mount. A writable one would affect the placement and the volume gate. */
const script = `mode=$1 service=$2; shift 2
[ $mode = broken ] && exit 1
id=$(cut -c1-8 /proc/sys/kernel/random/uuid) mounts=$*
log() { echo $(echo $1 | cut -d: -f2)/tokens; }
append() { for mount in $mounts; do case $mount in *:ro) ;; *) echo $1 >>$(log $mount) ;; esac; done; }
locked() (trap '' TERM; read _ </edits/lock; $1 >/edits/fifo; echo >/edits/lock)
start() {
  echo start $id $service $ARGOSY_SLOT $(for mount in $mounts; do echo $mount=$(cat $(log $mount) 2>/dev/null | tr '\\n' ,); done)
  append $id
}
stop() { append $id.end; echo stop $id; }
trap mode=stopping TERM
locked start
while [ $mode = service ]; do sleep 1 & wait; done
locked stop
`;

const collector = `exec 3<>/run/edits/lock; echo >&3
while read -r line; do echo "$EPOCHREALTIME $line" >>/run/edits/events; done <>/run/edits/fifo`;

const program: Program = {
  keys({ name, isJob, isBroken, release, mounts }, project) {
    const mode = isBroken ? "broken" : isJob ? "job" : "service";
    const command = JSON.stringify([
      "sh",
      "/edits/program",
      mode,
      project ? `${name}.${project}` : name,
      ...mounts.map(mountText),
    ]);
    return `image: localhost/app, user: root, labels: [release=${release}], command: ${command}`;
  },
  settings: ["HealthyFor: 1s", "DrainFor: 0"],
  mounts: ["/run/edits:/edits:ro"],
};

function parseEvent(line: string, host: string): ProcessEvent & { time: number } {
  const [time, type, id, service, slot, ...words] = line.split(" ");
  const mounts = words.map((word) => {
    const [mount, tokens] = word.split("=");
    const [source, target, option] = mount.split(":");
    return { source, target, readOnly: option === "ro", found: tokens.split(",").slice(0, -1) };
  });
  return { time: Number(time), type, id, service, slot: Number(slot), host, mounts };
}

class LabDriver implements Driver {
  readonly hosts: readonly string[];
  readonly program = program;
  readonly #hosts: readonly Host[];
  readonly #server: Host;
  #eventsSeen = 0;

  constructor(hosts: readonly Host[]) {
    this.hosts = hosts.map(({ name }) => name);
    this.#hosts = hosts;
    this.#server = hosts[0]!;
  }

  async perform(command: Command): Promise<Result> {
    if (command.type === "deploy")
      this.#server.write(`/root/${command.file.directory}/compose.yaml`, composeText(command.file, program));
    const before = await this.#names();
    // The processes of a file without a name report as services of the default project.
    const project = command.type === "deploy" && !command.file.project ? " -p default" : "";
    const { code, stdout, stderr } = await attempt(this.#server, `${commandLine(command)}${project} -o json`);
    await until("the cluster has settled", () => this.#isSettled());
    const after = await this.#names();
    const { changes, volumes } = JSON.parse(stdout || "{}");
    return {
      outcome: code === 0 ? "done" : changes ? "failed" : "refused",
      problem: code === 0 ? "" : stderr,
      notes: stderr.split("\n").filter((line) => line.includes("note:")),
      removed: before.filter((name) => !after.includes(name)),
      changes,
      volumes,
    };
  }

  async events(): Promise<ProcessEvent[]> {
    const events = this.#allEvents().slice(this.#eventsSeen);
    this.#eventsSeen += events.length;
    return events;
  }

  async volumes() {
    return (await call(this.#server, "/argosy/v1/volumes")).volumes;
  }

  async tokens(): Promise<string[]> {
    const find = "find /srv /var/lib/argosy-volumes -name tokens -exec cat {} +";
    const outputs = await Promise.all(this.#hosts.map((host) => host.exec(find)));
    return outputs.flatMap(({ stdout }) => stdout.split("\n"));
  }

  /** Leaves the cluster without services and data, for the next sequence. */
  async clear(): Promise<void> {
    const services = await this.#names();
    if (services.length > 0) await this.perform({ type: "remove", services });
    for (const { id } of await this.volumes())
      await run(this.#server, `agent volume remove ${id} --confirm ${id}`);
    for (const name of await this.#drained()) await run(this.#server, `agent machine undrain ${name}`);
    for (const host of this.#hosts) await host.must("rm -rf /srv/db /srv/files");
    await this.events();
  }

  #allEvents(): ProcessEvent[] {
    const eventsOn = (host: Host) =>
      host
        .read("/run/edits/events")
        .split("\n")
        .slice(0, -1)
        .map((line) => parseEvent(line, host.name));
    return this.#hosts.flatMap(eventsOn).sort((a, b) => a.time - b.time);
  }

  async #names(): Promise<string[]> {
    return (await call(this.#server, "/argosy/v1/services")).services.map(({ name }) => name);
  }

  async #drained(): Promise<string[]> {
    const { machines } = await call(this.#server, "/argosy/v1/status");
    return machines.flatMap(({ name, draining }) => (draining ? name : []));
  }

  async #isSettled(): Promise<boolean> {
    const drained = await this.#drained();
    const stays = ({ health, host, tiedBy }) => health === "stable" && (tiedBy || !drained.includes(host));
    let processes = 0;
    for (const name of await this.#names()) {
      const { mode, wanted, replicas } = await call(this.#server, `/argosy/v1/services/${exact(name)}`);
      if (mode === "job") continue;
      if (replicas.length !== wanted || !replicas.every(stays)) return false;
      processes += wanted;
    }
    return this.#allEvents().reduce((sum, { type }) => sum + (type === "start" ? 1 : -1), 0) === processes;
  }
}

test("edits", { skip: (await skipReason()) ?? (await imagesSkipReason()) ?? false }, async (t) => {
  await using lab = await Lab.up(3);
  const [server, ...workers] = lab.hosts;
  await installImages(lab.hosts, ["app"]);
  for (const host of lab.hosts) {
    await shareMounts(host);
    for (const [name, text] of Object.entries({ program: script, collector, events: "" }))
      host.write(`/run/edits/${name}`, text);
    await host.must("mkfifo /run/edits/fifo /run/edits/lock; systemd-run bash /run/edits/collector");
  }
  await run(server, "agent init");
  for (const host of workers)
    await run(host, `agent join ${await run(server, "agent token create --role worker")}`);
  const driver = new LabDriver(lab.hosts);
  for (const seed of seeds) {
    await driver.clear();
    const sequence = new Sequence(driver);
    await t.resolves(sequence.generate(seed), `seed ${seed}`);
    t.comment(sequence.transcript);
  }
});
