/** What `node.role` constraints mean for a host that changes its role. */
import type { Registry } from "../../../../units/core/registry.ts";

/** Null unless a replica on the host could not be started there again. */
export function roleProblem(
  host: { readonly name: string; readonly machineId: string },
  role: "server" | "worker",
  registry: Registry,
): string | null {
  const excluding = [`role!=${role}`, `role=${role === "server" ? "worker" : "server"}`];
  const [name] = [...registry.assignedTo(host.machineId)]
    .filter(([, unit]) => unit.requirements.replica?.features.some((each) => excluding.includes(each)))
    .map(([name]) => name);
  if (name === undefined) return null;
  return `${name} runs on ${host.name}, and its node.role constraint excludes a ${role}; first change the constraint or drain the host, or pass --force`;
}
