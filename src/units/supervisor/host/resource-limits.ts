/** Limit*= as the kernel takes them. */
import { readFile } from "node:fs/promises";
import { limitKinds, type ResourceLimit } from "../core/directives/limits.ts";
import type { Launch } from "./launch.ts";

/** systemd's DefaultLimitNOFILE=. Node has raised its own soft limit, and some programs walk through all that they may have. */
const openFiles = { soft: 1024, hard: 524_288 };

export async function kernelLimits(limits: readonly ResourceLimit[]): Promise<Launch["limits"]> {
  const given = limits.map(({ name, soft, hard }) => ({ resource: limitKinds[name].resource, soft, hard }));
  if (limits.some(({ name }) => name === "NOFILE")) return given;
  const own = await readFile("/proc/self/limits", "latin1").catch(() => "");
  const most = Number(/^Max open files +\S+ +(\d+)/m.exec(own)?.[1] ?? openFiles.hard);
  const hard = Math.min(openFiles.hard, most);
  return [...given, { resource: limitKinds.NOFILE.resource, soft: Math.min(openFiles.soft, hard), hard }];
}
