/**
 * Addresses on disk, in the files of the standard plugin host-local (flannel.md 6.3 D), so that either can go on where the other stopped: a
 * file an address with the container and its interface in it, the last address given out, and a lock that both respect.
 */
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { readOrNull } from "../../../host/read-file.ts";
import { type AddressText, addressBytes, isWithin, type PrefixText } from "../../core/address.ts";
import type { AddressRange } from "../../core/cni/address-range.ts";
import type { Attachment } from "../../core/cni/call.ts";
import { cniError } from "../../core/cni/errors.ts";
import { type Boot, thisBoot } from "./boot.ts";
import type { NamespaceCalls } from "./calls.ts";

/** LOCK_EX | LOCK_NB */
const exclusiveNow = 6;
/** host-local holds the lock for milliseconds; whoever holds it longer is stuck. */
const lockTimeoutMs = 5_000;
const lockPauseMs = 2;
/** Says in which boot of the host an address was last given out. host-local passes over it. */
const bootFile = "last_boot";
/** Prefix of the files of addresses from before a reboot. They are free, but are allocated to a new owner last. */
const formerPrefix = "former.";

export class AddressFiles {
  readonly #directory: string;
  readonly #calls: Pick<NamespaceCalls, "flock">;
  readonly #boot: () => Boot;

  /** `directory` is that of one network; it need not exist. */
  constructor(directory: string, calls: Pick<NamespaceCalls, "flock">, boot: () => Boot = thisBoot) {
    this.#directory = directory;
    this.#calls = calls;
    this.#boot = boot;
  }

  /** One address of each range, a requested one where there is one. All or none. Throws CniError. */
  reserve(
    owner: Attachment,
    ranges: readonly AddressRange[],
    requested: readonly AddressText[],
  ): AddressText[] {
    mkdirSync(this.#directory, { recursive: true, mode: 0o755 });
    const stray = requested.find((address) => !ranges.some((range) => range.has(address)));
    if (stray !== undefined)
      throw cniError(
        "configuration",
        `requested address ${stray} is not an allocatable address in this host's subnet`,
      );
    return this.#locked(() => {
      this.#forgetFormerBoot();
      const held = this.#heldBy(owner);
      if (held.length > 0)
        throw cniError(
          "generic",
          `container interface ${owner.ifname} already has an address: ${held.join(", ")}`,
        );
      const given: AddressText[] = [];
      try {
        for (const [index, range] of ranges.entries())
          given.push(
            this.#take(owner, range, index, requested.find((address) => range.has(address)) ?? null),
          );
        return given;
      } catch (error) {
        for (const address of this.#heldBy(owner)) this.#remove(address);
        throw error;
      }
    });
  }

  /** As `reserve`, but the owner keeps the addresses that it has, or had before a reboot, if they are in the ranges. */
  renew(owner: Attachment, ranges: readonly AddressRange[]): AddressText[] {
    mkdirSync(this.#directory, { recursive: true, mode: 0o755 });
    return this.#locked(() => {
      this.#forgetFormerBoot(true);
      const held = this.#heldBy(owner);
      const known = [...held, ...this.#removeFormer(owner)];
      const others = this.#otherNetworks();
      const given = ranges.map(
        (range, index) =>
          known.find(
            (each) => range.has(each) && (held.includes(each) || this.#claim(owner, each, others)),
          ) ?? this.#take(owner, range, index, null),
      );
      for (const address of held) if (!given.includes(address)) this.#remove(address);
      return given;
    });
  }

  /** Gives back what the container's interface holds, and says what that was. */
  release(owner: Attachment): AddressText[] {
    return this.#whereAny(() => {
      this.#removeFormer(owner);
      const held = this.#heldBy(owner);
      for (const address of held) this.#remove(address);
      return held;
    });
  }

  /** Gives back what belongs to none of these (GC). */
  retain(valid: readonly Attachment[]): AddressText[] {
    const known = new Set(valid.flatMap((owner) => [contentOf(owner), owner.containerId]));
    return this.#whereAny(() => {
      const stale = this.#addresses().filter((address) => !known.has(this.#read(address) ?? ""));
      for (const address of stale) this.#remove(address);
      return stale;
    });
  }

  /** Whether a container has an address of the subnet, in this network or another. */
  isInUse(subnet: PrefixText): boolean {
    const names = readdirSync(dirname(this.#directory), { encoding: "utf8", recursive: true }).map((path) =>
      basename(path),
    );
    return names.some((name) => addressBytes(name) !== null && isWithin(name, subnet));
  }

  /**
   * No container outlives its host. After a power cut runtimes do not give back all that it had, and one that starts the same container again would
   * find it attached. The time counts, too, since host-local may have given out addresses in this boot, before us.
   */
  #forgetFormerBoot(keepsOwners = false): void {
    const { id, at } = this.#boot();
    const last = this.#read(bootFile);
    if (last === id) return;
    const isFormer = (address: AddressText): boolean => statSync(join(this.#directory, address)).mtimeMs < at;
    for (const name of readdirSync(this.#directory)) if (name.startsWith(formerPrefix)) this.#remove(name);
    for (const address of last === null ? [] : this.#addresses().filter(isFormer)) {
      if (keepsOwners)
        renameSync(join(this.#directory, address), join(this.#directory, formerPrefix + address));
      else this.#remove(address);
    }
    writeFileSync(join(this.#directory, bootFile), id, { mode: 0o600 });
  }

  #take(owner: Attachment, range: AddressRange, index: number, requested: AddressText | null): AddressText {
    const last = `last_reserved_ip.${index}`;
    const others = this.#otherNetworks();
    const candidates = requested === null ? range.after(this.#read(last)) : [requested];
    for (const address of formerLast(candidates, [this.#directory, ...others])) {
      if (!this.#claim(owner, address, others)) continue;
      writeFileSync(join(this.#directory, last), address, { mode: 0o600 });
      return address;
    }
    const problem =
      requested === null ? `no free addresses in ${range.subnet}` : `${requested} is already in use`;
    throw cniError("generic", problem, `allocated addresses are recorded as files in ${this.#directory}`);
  }

  #claim(owner: Attachment, address: AddressText, otherNetworks: readonly string[]): boolean {
    if (otherNetworks.some((directory) => existsSync(join(directory, address)))) return false;
    return this.#create(address, contentOf(owner));
  }

  /** Returns the addresses that the owner had before a reboot. */
  #removeFormer(owner: Attachment): AddressText[] {
    const names = readdirSync(this.#directory).filter(
      (name) => name.startsWith(formerPrefix) && this.#read(name) === contentOf(owner),
    );
    for (const name of names) this.#remove(name);
    return names.map((name) => name.slice(formerPrefix.length));
  }

  /** Networks with other names may have the same subnet, such as one for podman and one for Kubernetes. */
  #otherNetworks(): string[] {
    const above = dirname(this.#directory);
    const names = readdirSync(above).filter((name) => name !== basename(this.#directory));
    return names.map((name) => join(above, name));
  }

  /** False if it is another's. An empty file is nobody's: who writes one has the lock, and a full disk or a power cut came between. */
  #create(address: AddressText, content: string): boolean {
    const path = join(this.#directory, address);
    try {
      writeFileSync(path, content, { flag: "wx", mode: 0o600 });
    } catch (error) {
      if (errnoOf(error) !== "EEXIST") throw error;
      if (this.#read(address) !== "") return false;
      writeFileSync(path, content);
    }
    return true;
  }

  /** Old versions of host-local wrote the container alone. */
  #heldBy(owner: Attachment): AddressText[] {
    const addresses = this.#addresses().map((address): [string, string | null] => [
      address,
      this.#read(address),
    ]);
    const exact = addresses.filter(([, content]) => content === contentOf(owner));
    const found = exact.length > 0 ? exact : addresses.filter(([, content]) => content === owner.containerId);
    return found.map(([address]) => address);
  }

  #addresses(): AddressText[] {
    return readdirSync(this.#directory).filter((name) => addressBytes(name) !== null);
  }

  #read(name: string): string | null {
    return readOrNull(join(this.#directory, name))?.trim() ?? null;
  }

  #remove(address: AddressText): void {
    rmSync(join(this.#directory, address), { force: true });
  }

  /** Nothing was ever given out where there is no directory. */
  #whereAny(work: () => AddressText[]): AddressText[] {
    try {
      return this.#locked(work);
    } catch (error) {
      if (errnoOf(error) === "ENOENT") return [];
      throw error;
    }
  }

  #locked<Result>(work: () => Result): Result {
    const fd = openSync(join(this.#directory, "lock"), "a", 0o600);
    try {
      for (let waited = 0; this.#calls.flock(fd, exclusiveNow) !== 0; waited += lockPauseMs) {
        if (waited >= lockTimeoutMs)
          throw cniError("tryLater", `${this.#directory} is locked by another process`);
        pause(lockPauseMs);
      }
      return work();
    } finally {
      closeSync(fd);
    }
  }
}

function* formerLast(
  addresses: Iterable<AddressText>,
  directories: readonly string[],
): Generator<AddressText> {
  const former: AddressText[] = [];
  for (const address of addresses) {
    if (directories.some((directory) => existsSync(join(directory, formerPrefix + address))))
      former.push(address);
    else yield address;
  }
  yield* former;
}

/** As host-local writes it. */
function contentOf({ containerId, ifname }: Attachment): string {
  return `${containerId}\r\n${ifname}`;
}

function pause(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
