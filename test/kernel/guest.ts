/** Runs a shell script in a QEMU guest that has Debian's kernel, this machine's files and no network device. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { buildInitramfs, cacheDir, kernelPath } from "./image.ts";

export type Accelerator = "kvm" | "tcg";

export interface GuestOptions {
  readonly accelerator: Accelerator;
  readonly minutes: number;
}

export const qemu = "qemu-system-x86_64";
/** With fixed addresses, QEMU translates a program once instead of once for each process. */
export const fastKernelParameters = "mitigations=off nokaslr norandmaps nowatchdog";
const probeMs = 10_000;
export const timeoutExitCode = 124;

export function cpuFlags(accelerator: Accelerator): string {
  return {
    kvm: `-accel kvm -cpu host -smp ${Math.min(availableParallelism(), 4)}`,
    // With -icount, the clock of a busy guest advances by 1 ns per instruction, so slow emulation causes no timeouts.
    // The CPU model has no AVX, which is slower to emulate than the code that programs use without it.
    tcg: "-accel tcg -cpu Westmere -icount shift=0",
  }[accelerator];
}

function machineFlags(accelerator: Accelerator): string[] {
  const flags = `-nodefaults -no-reboot -display none -nic none -m 4096 ${cpuFlags(accelerator)}`;
  return [...flags.split(" "), "-kernel", kernelPath];
}

/** Inside another virtual machine, /dev/kvm can open and still never run a guest. Only a boot shows whether it works. */
export function kvmWorks(): boolean {
  // Without a root file system the kernel panics, which ends QEMU.
  const flags = [...machineFlags("kvm"), "-serial", "stdio", "-append", "console=ttyS0 panic=-1"];
  const { stdout } = spawnSync(qemu, flags, { timeout: probeMs, killSignal: "SIGKILL", encoding: "utf8" });
  return stdout.includes("Unable to mount root fs");
}

/** Prints the script's output as it arrives, and returns its exit code. */
export async function runInGuest(script: string, { accelerator, minutes }: GuestOptions): Promise<number> {
  const dir = mkdtempSync(`${cacheDir}/run-`);
  const parameters = `console=ttyS0 loglevel=5 panic=-1 ${fastKernelParameters}`;
  const flags = [
    ...machineFlags(accelerator),
    ...["-initrd", buildInitramfs(dir, script), "-append", parameters],
    ...["-virtfs", "local,path=/,mount_tag=outer,security_model=none,readonly=on,multidevs=remap"],
    ...["-serial", "file:console.log", "-serial", "stdio", "-serial", "file:exit-code"],
    ...["-device", "virtio-rng-pci"],
  ];
  const guest = spawn("setpriv", ["--pdeathsig", "KILL", qemu, ...flags], {
    cwd: dir,
    stdio: ["ignore", "pipe", "inherit"],
    timeout: minutes * 60_000,
    killSignal: "SIGKILL",
  });
  guest.stdout.pipe(process.stdout);
  const [qemuCode] = await once(guest, "close");
  const reported = qemuCode === 0 ? readFileSync(`${dir}/exit-code`, "utf8").trim() : "";
  if (reported !== "") {
    rmSync(dir, { recursive: true });
    return Number(reported);
  }
  const failure = guest.killed
    ? `the guest did not finish within ${minutes} minutes; raise --minutes`
    : "the guest stopped without an exit code";
  console.error(`npm run kernel: ${failure}. The kernel log is ${dir}/console.log`);
  return guest.killed ? timeoutExitCode : 1;
}
