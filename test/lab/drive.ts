/** A lab host's own disk, which can fail: an ext4 file system in a sparse file, on a loop device. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { basename, join } from "node:path";
import { until } from "../support/until.ts";
import { attempt, must } from "./command.ts";

const driveBytes = 4 * 2 ** 30;

/** From linux/fs.h and linux/ext4.h. */
const ioctls = { freeze: 0xc0045877, thaw: 0xc0045878, shutdown: 0x8004587d };
const withoutLogFlush = 2;

export class Drive {
  /** The mount point on this machine. */
  readonly path: string;
  readonly #image: string;
  #copies = 0;

  constructor(path: string) {
    this.path = path;
    this.#image = `${path}.img`;
  }

  /** As the device counts them. */
  get writtenBytes(): number {
    const sectors = fs.readFileSync(`${this.#device()}/stat`, "utf8").trim().split(/\s+/)[6];
    return Number(sectors) * 512;
  }

  /** Mounts the drive unless it is mounted. The first call creates the file system. */
  async mount(): Promise<void> {
    if (this.#isMounted()) return;
    fs.mkdirSync(this.path, { recursive: true });
    if (!fs.existsSync(this.#image)) {
      fs.writeFileSync(this.#image, "");
      fs.truncateSync(this.#image, driveBytes);
      await must(["mkfs.ext4", "-q", "-E", "lazy_journal_init", this.#image]);
    }
    // A write that has reached the loop device survives `stop`, so it need not wait for this machine's disk.
    await must(["mount", "-o", "loop,nobarrier,errors=remount-ro,noinit_itable", this.#image, this.path]);
  }

  /** Returns when the kernel has released the image, so that the old mount cannot write into a new one. */
  async unmount(): Promise<void> {
    if (!this.#isMounted()) return;
    await this.resume();
    await must(["umount", "--lazy", this.path]);
    // This also detaches the copies of the mount that other tests' namespaces have inherited.
    fs.rmdirSync(this.path);
    await until(`nothing uses ${this.#image}`, () =>
      fs.readdirSync("/sys/block").every((name) => !this.#isBehind(`/sys/block/${name}`)),
    );
  }

  /** The next `mount` creates an empty file system. */
  async erase(): Promise<void> {
    await this.unmount();
    fs.rmSync(this.#image);
  }

  /** Syncs everything that has been written, as the kernel does within half a minute. */
  async flush(): Promise<void> {
    await must(["sync", "--file-system", this.path]);
  }

  /** Drops the unsynced writes, and fails all later ones. Tests call `Host.cutPower`. */
  async stop(): Promise<void> {
    assert(await this.#ioctl(ioctls.shutdown, withoutLogFlush), `cannot stop ${this.path}`);
  }

  /** Blocks every write until `resume`, or until the host is off. That includes `Host.write`, which would block the test. */
  async hang(): Promise<void> {
    assert(await this.#ioctl(ioctls.freeze), `cannot freeze ${this.path}`);
  }

  /** Does nothing unless the drive hangs. */
  async resume(): Promise<void> {
    if (this.#isMounted()) await this.#ioctl(ioctls.thaw);
  }

  /** Raises a file system error, after which writes fail with EROFS until the next boot, also to open files. */
  makeReadOnly(): void {
    fs.writeFileSync(`/sys/fs/ext4/${basename(this.#device())}/trigger_fs_error`, "injected by a test");
  }

  /** Takes all free space, including root's reserve. Returns the function that frees it. */
  async fill(): Promise<() => Promise<void>> {
    this.#device();
    const filler = join(this.path, "filler");
    // Pending writes and deletions would release blocks later.
    await this.flush();
    // ext4 keeps what it has allocated when the space runs out.
    await attempt(["fallocate", "--length", `${driveBytes}`, filler]);
    assert.equal(fs.statfsSync(this.path).bavail, 0, `cannot fill ${this.path}`);
    return () => fs.promises.rm(filler);
  }

  /** Copies the drive at one instant, like a cloud provider's snapshot. Returns the copy, for `Host.bootFrom`. */
  async save(): Promise<string> {
    const copy = `${this.#image}.${++this.#copies}`;
    await this.hang();
    await must(["cp", "--sparse=always", this.#image, copy]).finally(() => this.resume());
    return copy;
  }

  /** The host must be off. */
  async restore(copy: string): Promise<void> {
    await this.unmount();
    await must(["cp", "--sparse=always", copy, this.#image]);
  }

  async #ioctl(request: number, argument = 0): Promise<boolean> {
    const { default: koffi } = await import("koffi");
    const ioctl = koffi.load("libc.so.6").func("int ioctl(int, unsigned long, const uint32_t *)");
    const directory = fs.openSync(this.path, "r");
    try {
      this.#device(`/proc/self/fd/${directory}`);
      return ioctl(directory, request, [argument]) === 0;
    } finally {
      fs.closeSync(directory);
    }
  }

  /** Every fault calls this first: if the drive were not mounted, the fault would hit this machine's own file system. */
  #device(path = this.path): string {
    const device = deviceOf(path);
    assert(this.#isBehind(device), `${this.path} is not a mount of ${this.#image}`);
    return fs.realpathSync(device);
  }

  #isMounted(): boolean {
    return fs.existsSync(this.path) && this.#isBehind(deviceOf(this.path));
  }

  #isBehind(device: string): boolean {
    try {
      return fs.readFileSync(`${device}/loop/backing_file`, "utf8").trim() === fs.realpathSync(this.#image);
    } catch {
      // It is not a loop device, or is not attached.
      return false;
    }
  }
}

/** The sysfs directory of the block device that holds `path`. See makedev(3) for the encoding. */
function deviceOf(path: string): string {
  const { dev } = fs.statSync(path);
  return `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & ~0xff)}`;
}

/** The drives of the lab in `directory`. */
export function drivesIn(directory: string): Drive[] {
  const images = fs.readdirSync(directory).filter((name) => name.endsWith(".img"));
  return images.map((name) => new Drive(join(directory, basename(name, ".img"))));
}
