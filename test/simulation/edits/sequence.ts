/** Takes steps on a simulated or a real cluster, and has the model check each one. */
import { seededRandom } from "../../support/random.ts";
import { type ProcessEvent, type Result, type SecretStatus, Violation } from "./events.ts";
import {
  type Feature,
  type ListedVolume,
  nextCommand,
  nextFault,
  nextInterruption,
  nextLeaderChange,
} from "./generator.ts";
import { Model } from "./model.ts";
import { needsMove, needsSharing, needsWord, needsWordForImage, reasonFor } from "./refusals.ts";
import {
  activePart,
  type Command,
  commandLine,
  composeText,
  type Fault,
  type Interruption,
  type Program,
  projectOf,
  type Step,
  sourcesOf,
} from "./steps.ts";

export interface Driver {
  readonly hosts: readonly string[];
  readonly program: Program;
  readonly features?: readonly Feature[];
  /** Resolves when the command has ended and the cluster has settled. */
  perform(command: Command, interruption?: Interruption): Promise<Result>;
  /** Those since the last call, in order. */
  events(): Promise<ProcessEvent[]>;
  volumes(): Promise<readonly ListedVolume[]>;
  /** The contents of all directories on all hosts. */
  tokens(): Promise<string[]>;
  /** Each published port, as `PORT SERVICE`. */
  ports?(): string[];
  secret?(): SecretStatus;
  readonly faults?: {
    readonly isActive: () => boolean;
    /** Resolves when the command should begin. */
    readonly inject: (fault: Fault) => Promise<void>;
    readonly awaitEnd: () => Promise<void>;
  };
}

/** Enough to move three slots of two volumes, to state the sharing of all volumes, and to add a flag. */
const adviceMax = 12;

/** The command with the flag or the line that its refusal names. */
function withAdvice(command: Command, reason: string, problem: string): Command | null {
  if (reason === needsWord || (reason === needsWordForImage && command.type !== "scale"))
    return { ...command, leavesData: true };
  if (reason !== needsSharing || command.type !== "deploy") return null;
  const { file } = command;
  const source = /would write to (\S+),/.exec(problem)![1]!;
  const users = activePart(file).services.filter((each) => sourcesOf([each]).includes(source));
  const sharing = { ...file.sharing, [source]: users.length > 1 ? "shared" : "per-replica" } as const;
  return { ...command, file: { ...file, sharing } };
}

export class Sequence {
  readonly steps: Step[] = [];
  /** For each command, its type and how it ended. */
  readonly outcomes: string[] = [];
  readonly #model = new Model();
  readonly #driver: Driver;
  readonly #log: (() => string[])[] = [];

  constructor(driver: Driver) {
    this.#driver = driver;
  }

  /** The commands with their files, responses and processes. */
  get transcript(): string {
    return this.#log.flatMap((lines) => lines()).join("\n");
  }

  /** A first deploy and 4 to 8 further steps. Even seeds have faults. Throws Violation. */
  async generate(seed: number): Promise<void> {
    const random = seededRandom(seed);
    const { hosts, faults } = this.#driver;
    const features = this.#driver.features?.filter(() => random.chance(0.45)) ?? [];
    for (let left = 5 + random.below(5); left > 0; left--) {
      const { file, services, previous, drained, projects } = this.#model;
      const situation = {
        features,
        stoppedProjects: [...projects.stoppedFrom.keys()].map(projectOf),
        updatedProjects: [...services.keys()]
          .map(projectOf)
          .filter((each) => projects.lastDeploy(each).length > 0),
        file,
        services,
        drained,
        hosts,
        updated: [...previous.keys()],
        volumes: await this.#driver.volumes(),
      };
      const command = nextCommand(situation, random);
      const hasFault = faults && seed % 2 === 0 && random.chance(0.3);
      const isDropped = (): boolean => features.includes("interruptions") && random.chance(0.35);
      await this.#take({
        command,
        ...(isDropped() && { interruption: nextInterruption(situation, random) }),
        ...(isDropped() && { fault: nextLeaderChange(situation, random) }),
        ...(hasFault && { fault: nextFault(situation, random) }),
      });
    }
    await this.#finish();
  }

  async replay(steps: readonly Step[]): Promise<void> {
    for (const step of steps) await this.#take(step);
    await this.#finish();
  }

  async #take(step: Step): Promise<void> {
    if (this.#model.needsUser) return;
    const { fault, interruption } = step;
    let { command } = step;
    this.steps.push(step);
    if (fault) {
      this.#log.push(() => [
        fault.afterWrites
          ? `# ${fault.type} after ${fault.afterWrites} writes`
          : `# ${fault.type} on ${fault.host} at ${fault.afterMs} ms, for ${fault.forMs} ms`,
      ]);
      await this.#driver.faults!.inject(fault);
      this.#model.observe(await this.#events(), this.#driver.faults!.isActive());
    }
    if (interruption)
      this.#log.push(() => [
        `# the client is killed at ${interruption.afterMs} ms; next: ${interruption.next ?? "wait"}`,
      ]);
    for (let tries = 0; tries <= adviceMax; tries++) {
      const { reason, problem } = await this.#perform(command, interruption);
      const advised = withAdvice(command, reason, problem);
      if (advised) {
        command = advised;
        continue;
      }
      if (reason !== needsMove) return;
      const [, volume, to] = /agent volume move ([^\s,;]+)(?: --to (h\d))?/.exec(problem)!;
      // Only the user can copy a host path.
      if (volume!.includes(":")) return;
      const move = await this.#perform({ type: "move", volume: volume!, to });
      if (move.reason === "host has another slot") throw new Violation("useless advice", move.problem);
      if (move.reason !== "done") return;
    }
    throw new Violation("useless advice", "the command is still refused after all that it asked for");
  }

  async #perform(
    command: Command,
    interruption?: Interruption,
  ): Promise<{ reason: string; problem: string }> {
    const [driver, model] = [this.#driver, this.#model];
    this.#log.push(() => [`$ ${commandLine(command)}`]);
    if (command.type === "deploy")
      this.#log.push(() => [composeText(command.file, driver.program).trimEnd().replace(/^/gm, "  | ")]);
    const hasFault = driver.faults?.isActive() ?? false;
    model.observeSecret(driver.secret?.());
    const result = await driver.perform(command, interruption);
    const { outcome, problem = "", changes = [], notes = [] } = result;
    this.#log.push(() =>
      [...notes, ...changes.flatMap(({ warnings = [] }) => warnings), `${outcome} ${problem}`].map(
        (line) => `  ${line}`,
      ),
    );
    const reason = outcome === "done" ? outcome : reasonFor(command, result, model, hasFault, interruption);
    model.apply(command, result, await this.#events(), hasFault);
    model.observeSecret(driver.secret?.());
    model.secrets.recordWarnings(result);
    if (hasFault) model.secrets.recordFault(model.services.keys());
    if (reason === null) throw new Violation(`safe ${command.type} ${outcome}`, problem);
    this.outcomes.push(`${command.type}: ${reason}`);
    if (!hasFault) model.checkRunning(driver.ports?.());
    return { reason, problem };
  }

  async #finish(): Promise<void> {
    const hasFault = this.#driver.faults?.isActive();
    await this.#driver.faults?.awaitEnd();
    this.#log.push(() => ["# all hosts are up"]);
    this.#model.observe(await this.#events(), hasFault);
    this.#model.observeSecret(this.#driver.secret?.());
    if (!this.#model.needsUser) this.#model.checkRunning(this.#driver.ports?.());
    this.#model.checkNothingDeleted(await this.#driver.tokens());
  }

  async #events(): Promise<ProcessEvent[]> {
    const events = await this.#driver.events();
    if (events.length > 0) this.#log.push(() => [`    ${events.map(eventText).join("; ")}`]);
    return events;
  }
}

function eventText(event: ProcessEvent): string {
  if (event.type !== "start") return `${event.type} ${event.id}`;
  const mounts = event.mounts.map(({ source, found }) => ` ${source}=${found.length}`);
  return `start ${event.id} #${event.slot} ${event.host}${mounts.join("")}${event.secret ? ` secret ${event.secret}` : ""}`;
}
