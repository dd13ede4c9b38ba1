/** Publishes DNS-01 records through the operator's command. */
import { Resolver } from "node:dns/promises";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import type { StartGuard } from "../../../../units/shell/ports.ts";
import { rejected } from "../core/errors.ts";
import { runOperatorCommand } from "./operator-command.ts";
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

export interface DnsCommandModules {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly guard?: StartGuard | null;
}

const propagation = { pollMs: 2000, totalMs: 120_000 } as const;
const serversMax = 8;

export class DnsCommand implements DnsRecords {
  readonly #options: DnsCommandOptions;
  readonly #modules: DnsCommandModules;

  constructor(options: DnsCommandOptions, modules: DnsCommandModules) {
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
    const { command, signal, timeoutMs = 120_000 } = this.#options;
    const refusal = await this.#modules.guard?.admit();
    if (refusal) throw rejected(refusal);
    const variables = await this.#options.environment();
    const problem = await runOperatorCommand(
      { kind: "DNS", command, args: [action, name, value], subject: name, variables, timeoutMs, signal },
      this.#modules.logger,
    );
    if (problem) throw rejected(problem);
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
