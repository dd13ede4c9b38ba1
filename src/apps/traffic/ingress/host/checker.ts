/** Runs `haproxy -c`, and finds the routes and certificates that it rejects. Methods reject with AgentError. */
import type { Commands } from "../../../../host/command/commands.ts";
import type { PlannedRoute } from "../core/backend.ts";
import { certificateCheckConfig, type ProxyConfig } from "../core/config.ts";
import { proxyFiles } from "../core/names.ts";
import { firstError } from "../core/output.ts";
import { checkCommand, type ProxyProgram } from "../core/unit.ts";
import { ProxyError } from "./errors.ts";
import type { RunDirectory } from "./run-directory.ts";

const checkMs = 120_000;

export class Checker {
  readonly #program: ProxyProgram;
  readonly #files: RunDirectory;
  readonly #commands: Pick<Commands, "run">;

  constructor(program: ProxyProgram, modules: { files: RunDirectory; commands: Pick<Commands, "run"> }) {
    this.#program = program;
    this.#files = modules.files;
    this.#commands = modules.commands;
  }

  /** The rejected routes, with HAProxy's error. */
  routes(
    routes: readonly PlannedRoute[],
    render: (routes: readonly PlannedRoute[]) => ProxyConfig,
  ): Promise<Map<PlannedRoute, string>> {
    const list = `${proxyFiles.check}/empty.list`;
    return rejected(routes, async (some) => {
      const { text, maps } = render(some);
      await this.#files.addMaps(maps);
      // Certificates have their own check, and loading thousands takes seconds.
      await this.#files.write(list, "");
      return this.#check(text.replaceAll(`/${proxyFiles.certificateList} alpn`, `/${list} alpn`));
    });
  }

  /** The rejected PEM texts, with HAProxy's error. */
  async certificates(pems: readonly string[]): Promise<Map<string, string>> {
    if (pems.length === 0) return new Map();
    const { path } = this.#files;
    const names = new Map(pems.map((pem, index) => [pem, `${proxyFiles.check}/${index}.pem`]));
    const list = `${proxyFiles.check}/new.list`;
    try {
      for (const [pem, name] of names) await this.#files.write(name, pem);
      return await rejected([...names.keys()], async (some) => {
        await this.#files.write(
          list,
          some.map((pem) => `${path}/${names.get(pem)} check.invalid\n`).join(""),
        );
        return this.#check(certificateCheckConfig(`${path}/${list}`));
      });
    } finally {
      await this.#files.keepOnly(proxyFiles.check, []);
    }
  }

  async #check(config: string): Promise<string | null> {
    const name = `${proxyFiles.check}/${proxyFiles.config}`;
    await this.#files.write(name, config);
    const [program, ...words] = checkCommand(this.#program, this.#files.path, `${this.#files.path}/${name}`);
    const { status, errors } = await this.#commands.run(program!, words, { timeoutMs: checkMs });
    await this.#files.remove(name);
    if (status === 0) return null;
    // Any other failure, such as one of podman, says nothing about the configuration.
    if (status === 1 && errors.includes("[ALERT]")) return firstError(errors);
    throw new ProxyError(`failed to run haproxy -c: ${firstError(errors)}`);
  }
}

/** Bisects. Throws if the check also fails without any item. */
async function rejected<Item>(
  items: readonly Item[],
  check: (items: readonly Item[]) => Promise<string | null>,
): Promise<Map<Item, string>> {
  const found = new Map<Item, string>();
  const search = async (some: readonly Item[]): Promise<void> => {
    const error = await check(some);
    if (error === null) return;
    const general = some === items ? await check([]) : null;
    if (general !== null)
      throw new ProxyError(`HAProxy rejects its configuration: ${general}; check the ingress settings`);
    if (some.length <= 1) for (const item of some) found.set(item, error);
    else
      for (const half of [some.slice(0, some.length >> 1), some.slice(some.length >> 1)]) await search(half);
  };
  await search(items);
  return found;
}
