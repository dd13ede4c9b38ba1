/** Runs one sequence on a simulated cluster, and minimizes one that fails. */
import { simulatedDriver } from "./client.ts";
import { Violation } from "./events.ts";
import { Sequence } from "./sequence.ts";
import { type ComposeFile, type Service, type Step, sourcesOf, withoutService } from "./steps.ts";

export interface Run {
  readonly sequence: Sequence;
  readonly violation: Violation | null;
}

/** `plan` is a seed, or the steps to replay. `root` is a directory for the Compose files. */
export async function simulate(plan: number | readonly Step[], root: string): Promise<Run> {
  const sequence = new Sequence(await simulatedDriver(root));
  try {
    await (typeof plan === "number" ? sequence.generate(plan) : sequence.replay(plan));
    return { sequence, violation: null };
  } catch (error) {
    return {
      sequence,
      violation: error instanceof Violation ? error : new Violation("exception", error.stack),
    };
  }
}

/** Equal for failures that probably have the same cause. */
export function signatureOf({ rule, message }: Violation): string {
  if (!/^safe|exception|advice/.test(rule))
    return `${rule}${message.includes(" /srv/") ? " (host path)" : ""}`;
  return message
    .replace(/version \d+ failed: \S+ failed in the same deploy; [^;]*; /g, "")
    .replace(/\S*([\d/.]|\b(db|web|cron|postgres|worker|migrate|seed|data|uploads|cache)\b)\S*/g, "_")
    .replace(
      /; (rolled back|no version|if the old).*|version _ failed: | did not become healthy within _/g,
      "",
    )
    .slice(0, 100);
}

export async function minimize(run: Run, root: string): Promise<Run> {
  const { steps } = run.sequence;
  for (const candidate of simplifications(steps)) {
    if (JSON.stringify(candidate) === JSON.stringify(steps)) continue;
    const next = await simulate(candidate, root);
    if (next.violation && signatureOf(next.violation) === signatureOf(run.violation!))
      return minimize(next, root);
  }
  return run;
}

function* simplifications(steps: readonly Step[]): Generator<Step[]> {
  const inFiles = (change: (file: ComposeFile) => ComposeFile): Step[] =>
    steps.map((step) =>
      step.command.type === "deploy"
        ? { ...step, command: { ...step.command, file: change(step.command.file) } }
        : step,
    );
  const inServices = (change: (service: Service) => Partial<Service>): Step[] =>
    inFiles((file) => ({ ...file, services: file.services.map((each) => ({ ...each, ...change(each) })) }));
  const services = steps.flatMap(({ command }) => (command.type === "deploy" ? command.file.services : []));
  for (const index of steps.keys()) yield steps.toSpliced(index, 1);
  for (const [index, step] of steps.entries())
    for (const plain of [{ fault: undefined }, { interruption: undefined }])
      yield steps.with(index, { ...step, ...plain });
  for (const name of new Set(services.map(({ name }) => name)))
    yield inFiles((file) => withoutService(file, name));
  for (const source of sourcesOf(services))
    yield inServices(({ mounts }) => ({ mounts: mounts.filter((mount) => mount.source !== source) }));
  for (const plain of [
    { dependsOn: [] },
    { replicas: 1 },
    { isBroken: false },
    { release: 1 },
    { profile: undefined },
    { port: undefined },
    { hasPrimary: undefined },
    { hasSecret: undefined },
    { hasImageVolume: undefined },
    { hasCache: undefined },
  ])
    yield inServices(() => plain);
  for (const plain of [
    { sharing: {} },
    { directory: "one/app" },
    { project: "shop" },
    { profile: undefined },
  ])
    yield inFiles((file) => ({ ...file, ...plain }));
}
