/**
 * A lone replica that nothing can connect to, such as a scheduler, stops before its successor starts. An overlap would serve no request,
 * and could do its work twice. The state records the fact, because the report ends with the replica.
 */
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import type { Replica } from "./observe.ts";
import type { Plan } from "./plan.ts";

/** Only a stable replica counts, so a server that is still starting is not mistaken for one without a port. */
export function recordListening(plan: Plan): void {
  const stable = plan.replicas.filter(({ health }) => health === "stable");
  if (stable.length === 0) return;
  const isReachable = ({ report, version }: Replica): boolean => {
    const spec = plan.version(version)?.spec;
    return !spec || report?.listens === true || declaresPort(spec);
  };
  const before = plan.state.listensNowhere === true;
  if (stable.some(isReachable)) {
    if (before) plan.set({ listensNowhere: undefined });
  } else if (!before && stable.some(({ report }) => report?.listens === false))
    plan.set({ listensNowhere: true });
}

function declaresPort({ publish, routes, health }: ServiceSpec): boolean {
  return publish.length > 0 || routes !== undefined || (health !== null && "port" in health.probe);
}
