/**
 * nftables by its program: transactions and tables as JSON (libnftables-json(5)). One call is one process of a few milliseconds, and does not
 * hold the event loop.
 *
 *     await nft.apply([
 *       { add: { table: { family: "inet", name: "argosy" } } },
 *       { flush: { table: { family: "inet", name: "argosy" } } },
 *       ...
 *     ]);
 */
import { messageOf } from "../../../base/errors.ts";
import type { Commands } from "../../../host/command/commands.ts";
import { CommandError } from "../../../host/command/errors.ts";
import type { NftCommand } from "../../core/firewall/nft-json.ts";
import { NftError } from "./errors.ts";

/** One object of a listing: `{ chain: ... }`, `{ rule: ... }`. */
export type NftObject = Readonly<Record<string, unknown>>;

export type NftFamily = "inet" | "ip" | "ip6";

/** Names of the iptables extensions in each rule, in order, by the rule's handle. */
export type ExtensionNames = ReadonlyMap<number, readonly string[]>;

export interface NftModules {
  readonly commands: Pick<Commands, "run">;
  /** Needed to list iptables' chains with nft before 1.0.6. */
  readonly extensionNames?: (family: NftFamily, table: string, chain: string) => ExtensionNames;
}

/** A table with 5,000 services needs about two seconds of CPU time, and the host may be busy. */
const scriptTimeoutMs = 60_000;

export class Nft {
  readonly #commands: NftModules["commands"];
  readonly #extensionNames: NftModules["extensionNames"];

  constructor(modules: NftModules) {
    this.#commands = modules.commands;
    this.#extensionNames = modules.extensionNames;
  }

  /** Carries out all commands or none. `operation` names it in errors: "open port 8080". Throws NftError. */
  async apply(operation: string, transaction: readonly NftCommand[]): Promise<void> {
    const { status, errors } = await this.#run(["-j", "-f", "-"], JSON.stringify({ nftables: transaction }));
    if (status !== 0) throw refused(operation, errors);
  }

  /** As `apply`, in nft's own syntax. */
  async applyScript(operation: string, script: string): Promise<void> {
    const { status, errors } = await this.#run(["-f", "-"], script, { timeoutMs: scriptTimeoutMs });
    if (status !== 0) throw refused(operation, errors);
  }

  /** Chains, sets and rules of one table with their handles, or null if there is no such table. Throws NftError. */
  async listTable(family: NftFamily, name: string): Promise<readonly NftObject[] | null> {
    return this.#list(["table", family, name]);
  }

  /** One chain with its rules, or null if there is no such chain or table. Throws NftError. */
  async listChain(family: NftFamily, table: string, name: string): Promise<readonly NftObject[] | null> {
    const listing = await this.#list(["chain", family, table, name]);
    if (!listing?.some((object) => unnamedExtensions(object).length > 0)) return listing;
    const names = this.#extensionNames?.(family, table, name);
    for (const object of listing) nameExtensions(object, names, `list chain ${family} ${table} ${name}`);
    return listing;
  }

  /**
   * The chains of all tables on one hook, such as "forward", without their rules. A host with Kubernetes has thousands of other chains, which are
   * not even parsed. Throws NftError.
   */
  async listHook(hook: string): Promise<readonly NftObject[]> {
    const text = (await this.#text(["chains"])) ?? "";
    const chains = text.match(/\{\s*"chain":\s*\{[^{}]*\}\s*\}/g) ?? [];
    const onHook = new RegExp(`"hook":\\s*"${hook}"`);
    return parseListing(
      "list chains",
      `{"nftables":[${chains.filter((chain) => onHook.test(chain)).join()}]}`,
    );
  }

  /** A table's listing as it is, for those who look for a word in it; empty if there is no such table. Throws NftError. */
  async tableText(family: NftFamily, name: string): Promise<string> {
    return (await this.#text(["table", family, name])) ?? "";
  }

  async #list(what: readonly string[]): Promise<readonly NftObject[] | null> {
    const text = await this.#text(what);
    return text === null ? null : parseListing(`list ${what.join(" ")}`, text);
  }

  async #text(what: readonly string[]): Promise<string | null> {
    const { status, output, errors } = await this.#run(["-j", "list", ...what]);
    if (status === 0) return output;
    if (errors.includes("No such file or directory")) return null;
    throw refused(`list ${what.join(" ")}`, errors);
  }

  async #run(args: readonly string[], input = "", options = {}): ReturnType<Commands["run"]> {
    try {
      return await this.#commands.run("nft", args, { input, ...options });
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      const hint = error.code === "command.missing" ? "; install the nftables package" : "";
      throw new NftError(`${messageOf(error)}${hint}`, { code: "nft.unavailable" }, { cause: error });
    }
  }
}

function unnamedExtensions({ rule }: NftObject): { xt?: unknown }[] {
  const expressions = (rule as { expr?: { xt?: unknown }[] } | undefined)?.expr ?? [];
  return expressions.filter((expression) => expression.xt === null);
}

/** Completes a listed rule to the form of nft 1.0.6. A guess could put our jump rule behind a REJECT, so a mismatch throws NftError. */
function nameExtensions(object: NftObject, names: ExtensionNames | undefined, operation: string): void {
  const unnamed = unnamedExtensions(object);
  if (unnamed.length === 0) return;
  const { handle } = object.rule as { handle: number };
  const own = names?.get(handle);
  if (own?.length !== unnamed.length) {
    const problem = `cannot identify the iptables extensions of rule ${handle}; if this persists, upgrade nft to 1.0.6 or later`;
    throw new NftError(`${operation}: ${problem}`, { code: "nft.malformed", operation });
  }
  for (const [at, expression] of unnamed.entries()) expression.xt = { name: own[at] };
}

function parseListing(operation: string, output: string): readonly NftObject[] {
  try {
    return (JSON.parse(output) as { nftables: NftObject[] }).nftables;
  } catch (error) {
    const detail = { code: "nft.malformed", operation } as const;
    throw new NftError(`${operation}: nft output is not valid JSON`, detail, { cause: error });
  }
}

/** nft says what is wrong in the first line, and shows the place in the others; JSON has no places. */
function refused(operation: string, errors: string): NftError {
  const [line = ""] = errors.split("\n");
  const reason = line.replace(/^.*?Error: /, "").trim() || "nft failed without an error message";
  return new NftError(`${operation}: ${reason}`, { code: "nft.refused", operation });
}
