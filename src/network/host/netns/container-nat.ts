/**
 * Published ports and hidden addresses of this host's containers, in the firewall and on disk: a file a container in a directory that a reboot
 * empties, as it does the firewall. So an agent that comes later knows them, and a plugin without an agent can take them back.
 */
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, unlessMissing } from "../../../base/errors.ts";
import { lazy } from "../../../base/lazy.ts";
import { SharedRun } from "../../../base/shared-run.ts";
import type { Attachment } from "../../core/cni/call.ts";
import { type NatRecord, natTable, natTransaction } from "../../core/cni/nat.ts";
import type { Nft } from "../nft/nft.ts";
import { setNetSysctl } from "./sysctl.ts";

/** End of the name of a file that is being written. */
const draft = ":draft";

export class ContainerNat {
  readonly #directory: string;
  readonly #nft: Pick<Nft, "apply" | "listTable">;
  /** Rules in the table as it was written last; null while it is being written. */
  #rules: number | null = 0;
  /** The records by file name, oldest first. A failed read is repeated by the next call: a lack of descriptors passes. */
  readonly #load = lazy(() => this.#read());
  /** Bridges whose containers' ports are published on 127.0.0.1, too. */
  #local = new Set<string>();
  /** Containers that come at once share a transaction. */
  readonly #applying = new SharedRun(() => this.#apply());

  constructor(directory: string, modules: { nft: Pick<Nft, "apply" | "listTable"> }) {
    this.#directory = directory;
    this.#nft = modules.nft;
  }

  /** Resolves when the ports are open. Throws NftError; the record is gone again then. */
  async put(record: NatRecord): Promise<void> {
    const records = await this.#load();
    const name = nameOf(record);
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await writeFile(join(this.#directory, name + draft), JSON.stringify(record), { mode: 0o600 });
    await rename(join(this.#directory, name + draft), join(this.#directory, name));
    records.delete(name);
    records.set(name, record);
    try {
      await this.#applying.run();
    } catch (error) {
      records.delete(name);
      await rm(join(this.#directory, name), { force: true });
      throw error;
    }
  }

  /** Gives what was there. */
  async remove(attachment: Attachment): Promise<NatRecord[]> {
    return await this.#removeWhere((record) => nameOf(record) === nameOf(attachment));
  }

  /** Removes those of a network that are not in the list (GC), and gives them. */
  async retain(network: string, valid: readonly Attachment[]): Promise<NatRecord[]> {
    const names = new Set(valid.map(nameOf));
    return await this.#removeWhere((record) => record.network === network && !names.has(nameOf(record)));
  }

  /**
   * Writes the firewall's table again if it has not all its rules, as after a flush by somebody, or is there for nobody: containers that went at
   * once while there was no agent may each have left the other's ports. True if that was so.
   */
  async restore(): Promise<boolean> {
    const { size } = await this.#load();
    // Nothing was published since the host started, and it may well lack nft.
    if (size === 0 && !existsSync(this.#directory)) return false;
    const { family, name } = natTable;
    const expected = this.#rules;
    const present = await this.#nft.listTable(family, name);
    // What is written meanwhile is right when it is done.
    if (this.#rules === null || this.#rules !== expected) return false;
    if (present ? size > 0 && countRules(present) === expected : size === 0) return false;
    await this.#applying.run();
    return true;
  }

  async #removeWhere(goes: (record: NatRecord) => boolean): Promise<NatRecord[]> {
    const records = await this.#load();
    const gone = [...records].filter(([, record]) => goes(record));
    if (gone.length === 0) return [];
    for (const [name] of gone) records.delete(name);
    try {
      await this.#applying.run();
    } catch (error) {
      for (const [name, record] of gone) records.set(name, record);
      throw error;
    }
    // Last, so that a DEL that failed finds it again.
    for (const [name] of gone) await rm(join(this.#directory, name), { force: true });
    return gone.map(([, record]) => record);
  }

  async #apply(): Promise<void> {
    const records = await this.#load();
    const transaction = natTransaction([...records.values()]);
    const local = localBridges(records);
    this.#rules = null;
    // Only while the table guards it: a bridge that routes to 127.0.0.1 lets containers at what this host serves for itself alone.
    for (const bridge of this.#local) if (!local.has(bridge)) routeToLocal(bridge, "0");
    this.#local = local;
    try {
      await this.#nft.apply("publish container ports", transaction);
      for (const bridge of local) routeToLocal(bridge, "1");
    } finally {
      this.#rules = countRules(transaction.flatMap((command) => Object.values(command)));
    }
  }

  async #read(): Promise<Map<string, NatRecord>> {
    const files = await this.#files();
    const found: Array<{ name: string; record: NatRecord; at: number }> = [];
    for (const name of files) {
      const path = join(this.#directory, name);
      try {
        const record = JSON.parse(await readFile(path, "utf8")) as NatRecord;
        found.push({ name, record, at: (await stat(path)).mtimeMs });
      } catch (error) {
        // Gone just now, or half of one: written whole by rename, so not ours.
        if (errnoOf(error) !== "ENOENT" && !(error instanceof SyntaxError)) throw error;
      }
    }
    found.sort((left, right) => left.at - right.at);
    const records = new Map(found.map(({ name, record }) => [name, record]));
    this.#local = localBridges(records);
    return records;
  }

  async #files(): Promise<string[]> {
    return (await unlessMissing(readdir(this.#directory)))?.filter((name) => !name.endsWith(draft)) ?? [];
  }
}

function localBridges(records: ReadonlyMap<string, NatRecord>): Set<string> {
  return new Set([...records.values()].filter(({ ports }) => ports.length > 0).map(({ bridge }) => bridge));
}

function routeToLocal(bridge: string, value: "0" | "1"): void {
  setNetSysctl(`ipv4/conf/${bridge}/route_localnet`, value);
}

function countRules(objects: readonly object[]): number {
  return objects.filter((object) => "rule" in object).length;
}

/** Neither names of containers nor those of interfaces have a colon. */
function nameOf({ containerId, ifname }: Attachment): string {
  return `${containerId}:${ifname}`;
}
