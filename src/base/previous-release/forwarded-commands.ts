/**
 * How agents of release 0.6.0 forward commands to the leader: as the name of a method of the leader's object, with its arguments. Agents
 * send this form until the cluster has the format `forwardedRequests`, so those methods keep their names and the order of their arguments.
 */

export interface MethodCall {
  readonly operation: string;
  readonly args: readonly unknown[];
}

/** A call, without the `confined` that wraps it for a deployer. */
export interface UnwrappedCall extends MethodCall {
  readonly grant: unknown;
}

const currentNames: ReadonlyMap<unknown, string> = new Map([
  ["restricted", "confined"],
  ["deployApplication", "deploy"],
]);

/** By subject, the methods that change nothing. */
const readMethods: Readonly<Record<string, readonly string[]>> = {
  services: [
    "list",
    "status",
    "history",
    "explain",
    "replicasOn",
    "removalProblem",
    "usersOfSecret",
    "checkSecret",
    "watch",
    "projects",
    "project",
    "previewRollback",
    "previewProjectRollback",
    "planScale",
    "planRollback",
    "planReleaseRollback",
  ],
  operations: ["list", "watch"],
  hosts: ["settings"],
  reboots: ["drains"],
  volumes: ["list", "status", "restorePoints"],
  backups: ["status", "job", "watch", "list", "loadErrors"],
  routes: ["list", "settings"],
  certificates: ["list", "ca"],
  alerts: ["problems", "overview", "list"],
};

const projectMethods: readonly string[] = [
  "projects",
  "project",
  "switchProject",
  "removeProject",
  "rollbackProject",
  "rollbackProjectWithSecrets",
  "rollbackRelease",
  "planReleaseRollback",
  "previewProjectRollback",
  "recordFailedRelease",
  "drillProject",
];

/** Null unless the body has this form. */
export function methodCallIn(body: unknown): UnwrappedCall | null {
  const { operation, args } = (body ?? {}) as Partial<MethodCall>;
  if (typeof operation !== "string" || !Array.isArray(args)) return null;
  const name = currentNames.get(operation) ?? operation;
  if (name !== "confined") return { operation: name, args, grant: undefined };
  const [grant, inner, innerArgs] = args;
  if (!grant || typeof inner !== "string" || !Array.isArray(innerArgs)) return null;
  return { operation: currentNames.get(inner) ?? inner, args: innerArgs, grant };
}

export function isReadCall(subject: string, { operation }: MethodCall): boolean {
  return readMethods[subject]?.includes(operation) ?? false;
}

/** The methods of projects are sent to the route of services. */
export function previousSubject(subject: string): string {
  return subject === "projects" ? "services" : subject;
}

export function isProjectCall({ operation }: MethodCall): boolean {
  return projectMethods.includes(operation);
}

/** Stands in for the leader's object, and sends each call of a method. */
export function remoteMethods(grant: unknown, send: (call: MethodCall) => Promise<unknown>): object {
  const method =
    (operation: string) =>
    (...args: unknown[]): Promise<unknown> =>
      send(grant ? { operation: "confined", args: [grant, operation, args] } : { operation, args });
  return new Proxy({}, { get: (_target, name) => method(String(name)) });
}

/** Null if the object has no such method. */
export function callMethod(target: object, { operation, args }: MethodCall): Promise<unknown> | null {
  const method: unknown = Reflect.get(target, operation);
  if (typeof method !== "function" || operation in Object.prototype) return null;
  return Reflect.apply(method, target, args);
}
