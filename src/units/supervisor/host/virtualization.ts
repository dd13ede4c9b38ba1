/** What this host runs in, in systemd's words: for ConditionVirtualization=. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { parseBoolean } from "../core/directives/values.ts";

const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");

/** Vendors of machines that are programs, as their firmware names them. */
const vendors: readonly [pattern: RegExp, word: string][] = [
  [/KVM/, "kvm"],
  [/Amazon EC2/, "amazon"],
  [/QEMU/, "qemu"],
  [/VMware|VMW/, "vmware"],
  [/innotek|VirtualBox|Oracle/, "oracle"],
  [/Xen/, "xen"],
  [/Bochs/, "bochs"],
  [/Parallels/, "parallels"],
  [/Google/, "google"],
  [/Microsoft/, "microsoft"],
];

/** `docker`, `podman`, `lxc` ...; null outside of containers. */
async function container(): Promise<string | null> {
  // Whoever starts a container is asked to say so to its first process.
  const said = /(?:^|\0)container=([^\0]+)/.exec(await read("/proc/1/environ"))?.[1];
  if (said !== undefined) return said;
  if (existsSync("/.dockerenv")) return "docker";
  return existsSync("/run/.containerenv") ? "podman" : null;
}

async function virtualMachine(): Promise<string | null> {
  const firmware = (
    await Promise.all(
      ["sys_vendor", "product_name", "bios_vendor"].map((name) => read(`/sys/class/dmi/id/${name}`)),
    )
  ).join(" ");
  const known = vendors.find(([pattern]) => pattern.test(firmware))?.[1];
  if (known !== undefined) return known;
  return /^flags\s*:.*\bhypervisor\b/m.test(await read("/proc/cpuinfo")) ? "vm-other" : null;
}

/** yes, no, container, vm, or the word for one kind. */
export async function virtualizationIs(parameter: string): Promise<boolean> {
  const [inside, machine] = [await container(), await virtualMachine()];
  const kind = inside ?? machine;
  const any = parseBoolean(parameter);
  if (any !== undefined) return any === (kind !== null);
  if (parameter === "container") return inside !== null;
  return parameter === "vm" ? inside === null && machine !== null : parameter === kind;
}
