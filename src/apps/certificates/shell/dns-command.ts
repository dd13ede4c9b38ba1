/** Publishes DNS-01 records through the operator's command. Its output may hold credentials, so it goes only to the agent's log. */
import { Resolver } from "node:dns/promises";
import { messageOf } from "../../../base/errors.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { Commands } from "../../../host/command/commands.ts";
import { CommandError } from "../../../host/command/errors.ts";
import { rejected } from "../core/errors.ts";
import type { DnsRecords } from "./ports.ts";

export interface DnsCommandOptions {
  readonly command: string;
  /** Reads the NAME=VALUE lines. */
  readonly environment: () => Promise<string>;
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
  /** Default: those of /etc/resolv.conf. */
  readonly resolvers?: readonly string[];
}

const propagation = { pollMs: 2000, totalMs: 120_000 } as const;
const outputLengthMax = 4096;
const serversMax = 8;
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export class DnsCommand implements DnsRecords {
  readonly #options: DnsCommandOptions;
  readonly #modules: { readonly clock: Clock; readonly logger: Logger };

  constructor(options: DnsCommandOptions, modules: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
    this.#modules = modules;
  }

  async present(name: string, value: string): Promise<void> {
    const { clock, logger } = this.#modules;
    const { signal } = this.#options;
    await this.#run("present", name, value);
    for (const end = clock.now() + propagation.totalMs; clock.now() < end && !signal.aborted; ) {
      if (await this.#isVisible(name, value)) return;
      await sleep(clock, propagation.pollMs, signal);
    }
    // With split-horizon DNS, the leader never sees what the CA sees.
    logger.warn({ name }, "the challenge's TXT record is not visible from this host; asking the CA anyway");
  }

  async cleanUp(name: string, value: string): Promise<void> {
    await this.#run("cleanup", name, value).catch((error: unknown) =>
      this.#modules.logger.warn(
        { name, problem: messageOf(error) },
        "failed to remove a challenge's TXT record",
      ),
    );
  }

  async #run(action: string, name: string, value: string): Promise<void> {
    const { command, timeoutMs = 120_000 } = this.#options;
    const environment = { PATH: path, ...variablesOf(await this.#options.environment()) };
    const timeout = AbortSignal.timeout(timeoutMs);
    const signal = AbortSignal.any([this.#options.signal, timeout]);
    const program = await new Commands()
      .start(command, [action, name, value], { signal, environment })
      .catch((error: unknown) => {
        if (!(error instanceof CommandError)) throw error;
        throw rejected(
          `cannot run the DNS command ${command} on the leader; install it as an executable file on every server`,
        );
      });
    let output = "";
    program.stdin.end();
    program.stdout.setEncoding("utf8").on("data", (text: string) => {
      output = (output + text).slice(-outputLengthMax);
    });
    const { status, errors } = await program.ended;
    program.stdout.destroy();
    this.#modules.logger[status === 0 ? "debug" : "warn"](
      { action, name, status, output, errors },
      "the DNS command ended",
    );
    if (status === 0) return;
    const outcome = timeout.aborted
      ? `timed out after ${timeoutMs / 1000} s`
      : status === null
        ? "was killed"
        : `exited with status ${status}`;
    throw rejected(
      `the DNS command ${command} ${outcome} for ${name}; its output is in the log of the leader's agent`,
    );
  }

  /** Asks the zone's own servers where it can, because a resolver would cache the record's absence. */
  async #isVisible(name: string, value: string): Promise<boolean> {
    const system = resolverOf(this.#options.resolvers);
    const [target = name] = await system.resolveCname(name).catch(() => []);
    const ask = (resolver: Resolver): Promise<boolean | null> =>
      resolver.resolveTxt(target).then(
        (records) => records.some((chunks) => chunks.join("") === value),
        ({ code }) => (code === "ENOTFOUND" || code === "ENODATA" ? false : null),
      );
    const servers = await nameServersOf(target, system);
    const responses = await Promise.all(servers.map((server) => ask(resolverOf([server]))));
    return responses.some((each) => each !== null)
      ? !responses.includes(false)
      : (await ask(system)) === true;
  }
}

function resolverOf(servers: readonly string[] | undefined): Resolver {
  const resolver = new Resolver({ timeout: 2000, tries: 1 });
  if (servers) resolver.setServers(servers);
  return resolver;
}

async function nameServersOf(name: string, resolver: Resolver): Promise<string[]> {
  for (const labels = name.split(".").filter(Boolean); labels.length > 1; labels.shift()) {
    const names = (await resolver.resolveNs(labels.join(".")).catch(() => [])).slice(0, serversMax);
    const addresses = await Promise.all(names.map((each) => resolver.resolve4(each).catch(() => [])));
    if (names.length > 0) return addresses.flatMap((each) => each.slice(0, 1));
  }
  return [];
}

function variablesOf(text: string): Record<string, string> {
  const lines = text
    .split(/\r?\n/)
    .map((line) => line.trim())
    .filter((line) => line && !line.startsWith("#"));
  const pairs = lines.map((line) => /^([A-Za-z_]\w*)=([^\0]*)$/.exec(line));
  if (pairs.includes(null))
    throw rejected(
      "the secret of --dns-secret has a line that is not NAME=VALUE; correct it with agent secret update NAME",
    );
  return Object.fromEntries(pairs.map((pair) => [pair![1], pair![2]]));
}
