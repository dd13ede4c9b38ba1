/** A QEMU guest on a lab's switch. It boots from the disk of disk.ts, and its writes are discarded when it is disposed of. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { executable } from "../../lab/cluster.ts";
import { attempt, type Outcome } from "../../lab/command.ts";
import { type Lab, until } from "../../lab/hosts.ts";
import { type Accelerator, cpuFlags, fastKernelParameters, qemu } from "../guest.ts";
import { guestIp, guestName, type SecurityModule } from "./disk.ts";

export interface VirtualHostOptions {
  /** The result of `buildDisk`. */
  readonly disk: string;
  readonly security: SecurityModule;
  readonly accelerator: Accelerator;
  readonly consolePath: string;
}

/** For waits and commands that depend on an emulated CPU. */
export const guestTimeoutMs = 1_200_000;

const tap = "tap0";
/** An emulated clock falls behind. Without a head start, the guest would find new certificates not yet valid. */
const clockLeadMs = 2 * 3_600_000;

function qemuFlags({ disk, security, accelerator, consolePath }: VirtualHostOptions): string[] {
  // AppArmor is the default of Debian's kernel. The cloud kernel has NVMe and ext4 built in, so it needs no initramfs.
  const parameters = `root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet init_on_alloc=0 ${security === "selinux" ? "security=selinux" : ""}`;
  return [
    `${cpuFlags(accelerator)} -m 3072 -nodefaults -display none -device virtio-rng-pci`.split(" "),
    ["-kernel", `${disk}/vmlinuz`, "-append", `${parameters} ${fastKernelParameters}`],
    ["-drive", `file=${disk}/disk.img,format=raw,if=none,id=disk,snapshot=on`],
    ["-device", "nvme,drive=disk,serial=disk"],
    ["-drive", `file=${executable},format=raw,if=virtio,readonly=on`],
    ["-rtc", `base=${new Date(Date.now() + clockLeadMs).toISOString().slice(0, 19)}`],
    ["-netdev", `tap,id=lan,ifname=${tap},script=no,downscript=no`],
    ["-device", "virtio-net-pci,netdev=lan,romfile="],
    ["-serial", `file:${consolePath}`],
  ].flat();
}

export class VirtualHost implements AsyncDisposable {
  readonly name = guestName;
  readonly ip = guestIp;
  readonly #agentBytes = statSync(executable).size;
  readonly #qemu: ChildProcess;
  readonly #ssh: readonly string[];

  private constructor(options: VirtualHostOptions, namespace: string, controlPath: string) {
    const onSwitch = ["ip", "netns", "exec", namespace];
    this.#qemu = spawn("setpriv", ["--pdeathsig", "KILL", ...onSwitch, qemu, ...qemuFlags(options)], {
      detached: true,
      stdio: ["ignore", "ignore", "inherit"],
    });
    // A login takes seconds under emulation, so all commands share one connection.
    const settings = {
      IdentityFile: `${options.disk}/key`,
      IdentitiesOnly: "yes",
      UserKnownHostsFile: `${options.disk}/known_hosts`,
      BatchMode: "yes",
      ControlMaster: "auto",
      ControlPath: controlPath,
      ControlPersist: "yes",
      ServerAliveInterval: 20,
      ServerAliveCountMax: 15,
    };
    const flags = Object.entries(settings).map(([name, value]) => `-o${name}=${value}`);
    this.#ssh = [...onSwitch, "ssh", "-F", "/dev/null", ...flags, `root@${guestIp}`];
  }

  /** Does not wait for the boot. */
  static async start(options: VirtualHostOptions, lab: Lab): Promise<VirtualHost> {
    mkdirSync(dirname(options.consolePath), { recursive: true });
    return new VirtualHost(options, await lab.addTap(tap), `${lab.host(1).disk}/guest-ssh`);
  }

  /** Waits until root can log in, in a boot other than `previousId`. Returns the boot's ID. */
  booted(previousId?: string): Promise<string> {
    const probe = async () => {
      const exit = this.#qemu.exitCode ?? this.#qemu.signalCode;
      if (exit !== null) throw new Error(`QEMU exited with ${exit}`);
      const { code, stdout } = await this.exec("cat /proc/sys/kernel/random/boot_id");
      return code === 0 && stdout !== previousId && stdout;
    };
    return until("the guest has booted", probe, { withinMs: guestTimeoutMs });
  }

  /** dist/agent is the guest's second drive, which is much faster to read than an emulated ssh connection. */
  async installAgent(): Promise<void> {
    await this.run(
      `dd if=/dev/vda of=/usr/local/bin/agent bs=1M count=${this.#agentBytes}B; chmod 755 /usr/local/bin/agent`,
    );
  }

  async reboot(): Promise<void> {
    const id = await this.booted();
    // The connection may close before the exit code arrives.
    await this.exec("systemctl reboot");
    await this.booted(id);
  }

  /** Runs a script as root in /root. */
  exec(script: string, input = ""): Promise<Outcome> {
    return attempt([...this.#ssh, `set -e\n${script}`], { input, timeout: guestTimeoutMs });
  }

  /** Like `exec`, but rejects if the script fails. Returns its output, trimmed. */
  async run(script: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.exec(script, input);
    if (code !== 0) throw new Error(`${this.name}: ${script}: exit ${code}: ${stderr}${stdout}`);
    return stdout.trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await attempt([...this.#ssh, "-O", "exit"]);
    this.#qemu.kill("SIGKILL");
  }
}
