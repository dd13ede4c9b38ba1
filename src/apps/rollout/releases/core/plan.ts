/** Says what a release changes. Viewers can read the plan, so it names settings but has none of their values. */
import { diffOf } from "../../../spec/model/diff.ts";
import { isExternal } from "../../../spec/model/endpoints.ts";
import type { Restrictions } from "../../../spec/model/grant.ts";
import { type Build, buildsKey, familiarName, type ImagePin } from "../../../spec/model/image.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { isBlock } from "../../../spec/model/proxy-labels.ts";
import { type Route, routeId } from "../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";

export const planKinds = [
  "service",
  "image",
  "setting",
  "replicas",
  "route",
  "port",
  "protection",
  "standby",
  "data",
  "outage",
] as const;

export interface PlanItem {
  readonly kind: (typeof planKinds)[number];
  /** Null for the whole project. */
  readonly service: string | null;
  readonly text: string;
  /** It takes away something that visitors or the data depend on. */
  readonly isLoss?: true | undefined;
}

/** A version of a service. Its spec has the number of replicas. */
export interface Deployed {
  readonly spec: ServiceSpec;
  readonly secretVersions: Readonly<Record<string, number>>;
  readonly image?: ImagePin | undefined;
  readonly builds?: readonly Build[] | undefined;
  readonly restrictions?: Restrictions | undefined;
}

/** One service that the release changes. It is new without `before`, and is removed without `after`. */
export interface Transition {
  readonly name: string;
  readonly before: Deployed | undefined;
  readonly after: Deployed | undefined;
  /** How its replicas are replaced; null if they stay. */
  readonly order: "start-first" | "stop-first" | null;
  /** Why its replicas are replaced, if no setting explains it. */
  readonly restartReason?: string;
  /** What its clients notice while its only replica is stopped. The default is `outage`. */
  readonly whileStopped?: "requests wait" | "outage" | "nothing";
  /** Its published ports have bypassed the hosts' firewalls, and no longer will. */
  readonly closesPorts?: boolean;
  readonly data: readonly {
    readonly volume: string;
    readonly target?: string;
    readonly outcome: "kept" | "new" | "seeded" | "imported" | "unused";
  }[];
}

type Change = Omit<PlanItem, "service">;

const namedSettingsMax = 8;
/** Changes of the other kinds need not replace a replica. */
const restartingKinds: readonly PlanItem["kind"][] = ["service", "image", "setting", "port", "protection"];
/** These have items of their own. */
const otherFields = /^(replicas|route|publish|standby\..*|container\.image)$/;
const protections = { basicAuth: "password", allow: "address list", forwardAuth: "login" } as const;

/** `unchanged` are the project's other services. */
export function planOf(
  transitions: readonly Transition[],
  unchanged: readonly ServiceSpec[] = [],
): PlanItem[] {
  const specsOf = (side: "before" | "after"): ServiceSpec[] =>
    transitions.flatMap((each) => each[side]?.spec ?? []);
  const [before, after] = [specsOf("before"), specsOf("after")];
  const ofServices = transitions.flatMap((transition) => {
    const own = [
      ...serviceChanges(transition),
      ...routeChanges(transition, before, after),
      ...blockChanges(transition, after),
      ...portChanges(transition, after),
      ...isolationChanges(transition),
      ...dataChanges(transition),
      ...linkLocalChanges(transition),
    ];
    const isExplained = own.some(({ kind }) => restartingKinds.includes(kind));
    const restart: Change[] =
      transition.order && !isExplained
        ? [
            {
              kind: "service",
              text: `restarts, because ${transition.restartReason ?? "its version changes"}`,
            },
          ]
        : [];
    return [...own, ...restart, ...outages(transition)].map((change) => ({
      ...change,
      service: transition.name,
    }));
  });
  return [
    ...ofServices,
    ...standbyChanges([...before, ...unchanged], [...after, ...unchanged]).map((change) => ({
      ...change,
      service: null,
    })),
  ];
}

function serviceChanges({ before, after }: Transition): Change[] {
  if (!after && !before) return [{ kind: "service", text: "removes the service, which was never deployed" }];
  if (!after) return [{ kind: "service", text: "REMOVES the service; its volumes stay", isLoss: true }];
  if (!before) return [{ kind: "service", text: after.spec.mode === "job" ? "new job" : "new service" }];
  const changes: Change[] = [];
  const image = imageText(before, after);
  if (image) changes.push({ kind: "image", text: image });
  const settings = changedSettings(before, after);
  const rest = settings.length - namedSettingsMax;
  const named = settings.slice(0, namedSettingsMax).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
  if (settings.length > 0) changes.push({ kind: "setting", text: `${named} changed` });
  if (before.spec.replicas !== after.spec.replicas)
    changes.push({ kind: "replicas", text: `replicas: ${before.spec.replicas} -> ${after.spec.replicas}` });
  return changes;
}

function imageText(before: Deployed, after: Deployed): string | undefined {
  const [oldName, name] = [before.spec.container?.image, after.spec.container?.image];
  if (name === undefined) return oldName && "no longer runs in a container";
  const digest = (after.image?.digest ?? after.builds?.[0]?.digest)?.replace("sha256:", "").slice(0, 8);
  if (after.image && after.image.digest === before.image?.digest && after.image.source === "pushed")
    return undefined;
  if (name !== oldName) return `new image ${familiarName(name)}${digest ? ` (${digest})` : ""}`;
  const contentOf = ({ image, builds }: Deployed): string | undefined => image?.digest ?? buildsKey(builds);
  if (contentOf(before) === contentOf(after)) return undefined;
  // Without a recorded digest, nothing says that the replicas run another image now.
  return contentOf(before) ? `new image ${digest ?? "from each host"}` : `pins its image to ${digest}`;
}

function changedSettings(before: Deployed, after: Deployed): string[] {
  // Gaining or losing all networks has an item of its own.
  const hasOwnItem = changesIsolation(before, after) && before.spec.network === after.spec.network;
  const fields = diffOf(before.spec, after.spec)
    .map(fieldOfLine)
    .filter((field) => !(hasOwnItem && field === "network"));
  const secrets = Object.entries(after.secretVersions)
    .filter(
      ([name, value]) => Object.hasOwn(before.secretVersions, name) && before.secretVersions[name] !== value,
    )
    .map(([name]) => `the secret ${name}`);
  const isPriorityChanged = before.restrictions?.lowPriority !== after.restrictions?.lowPriority;
  const priority = isPriorityChanged ? ["the priority"] : [];
  return [...new Set([...fields.flatMap((field) => field ?? []), ...secrets, ...priority])];
}

/** `line` is from spec/model/diff.ts. */
function fieldOfLine(line: string): string | undefined {
  const variable = /^. container\.environment: ([^=]*)=/.exec(line)?.[1];
  const directive = /^. \[.*?\] ([^=]*)=/.exec(line)?.[1];
  const file = /^. file: (.*?)(?: has changed)?$/.exec(line)?.[1];
  if (file) return `the file ${file}`;
  const field = /^. ([^:]*)/.exec(line)![1]!;
  return variable ?? directive ?? (otherFields.test(field) ? undefined : field.replace(/^container\./, ""));
}

/** A route that passes from one service of the release to another is compared with what it was there. */
function routeChanges(
  { before, after }: Transition,
  allBefore: readonly ServiceSpec[],
  allAfter: readonly ServiceSpec[],
): Change[] {
  const find = (specs: readonly (ServiceSpec | undefined)[], route: Route): Route | undefined =>
    specs
      .flatMap((spec) => spec?.routes ?? [])
      .find((each) => !isBlock(each) && routeId(each) === routeId(route));
  const served = (deployed: Deployed | undefined): Route[] =>
    deployed?.spec.routes?.filter((route) => !isBlock(route)) ?? [];
  const removed = served(before)
    .filter((route) => !find(allAfter, route))
    .map((route): Change => ({ kind: "route", text: `REMOVES the route ${routeId(route)}`, isLoss: true }));
  const others = served(after).flatMap((route): Change[] => {
    const id = routeId(route);
    const earlier = find(allBefore, route);
    if (!earlier) return [{ kind: "route", text: `new route ${id}` }];
    const lost = Object.entries(protections)
      .filter(([key]) => key in earlier && !(key in route))
      .map(
        ([, noun]): Change => ({ kind: "protection", text: `REMOVES the ${noun} of ${id}`, isLoss: true }),
      );
    if (!find([before?.spec], route)) return [{ kind: "route", text: `takes over the route ${id}` }, ...lost];
    if (earlier.port !== route.port)
      return [
        { kind: "route", text: `route ${id}: port ${earlier.port ?? "none"} -> ${route.port ?? "none"}` },
        ...lost,
      ];
    const isSame = lost.length > 0 || JSON.stringify(earlier) === JSON.stringify(route);
    return isSame ? lost : [{ kind: "route", text: `route ${id}: its options changed` }];
  });
  return [...removed, ...others];
}

/** Without its block, a path is served by any wider route. */
function blockChanges({ before, after }: Transition, allAfter: readonly ServiceSpec[]): Change[] {
  const blocksOf = (spec: ServiceSpec | undefined): string[] =>
    spec?.routes?.filter(isBlock).map(routeId) ?? [];
  const [old, kept] = [blocksOf(before?.spec), allAfter.flatMap(blocksOf)];
  return [
    ...old
      .filter((id) => !kept.includes(id))
      .map((id): Change => ({ kind: "protection", text: `REMOVES the block of ${id}`, isLoss: true })),
    ...blocksOf(after?.spec)
      .filter((id) => !old.includes(id))
      .map((id): Change => ({ kind: "protection", text: `blocks ${id}` })),
  ];
}

function portChanges({ before, after, closesPorts }: Transition, allAfter: readonly ServiceSpec[]): Change[] {
  const idOf = ({ hostPort, protocol }: ServiceSpec["publish"][number]): string => `${hostPort}/${protocol}`;
  const kept = allAfter.flatMap(({ publish }) => publish.map(idOf));
  const [old, next] = [before?.spec.publish ?? [], after?.spec.publish ?? []];
  const closed = old.map(idOf).filter((id) => !kept.includes(id));
  const opened = next
    .filter((port) => !old.some((each) => JSON.stringify(each) === JSON.stringify(port)))
    .map(idOf);
  const listed = (ids: readonly string[]): string =>
    ids.length > 3 ? `${ids[0]} and ${ids.length - 1} more` : ids.join(", ");
  const changes: Change[] = [];
  if (closed.length > 0)
    changes.push({ kind: "port", text: `REMOVES the published port ${listed(closed)}`, isLoss: true });
  if (opened.length > 0) changes.push({ kind: "port", text: `publishes port ${listed(opened)}` });
  const external = closesPorts ? next.filter(isExternal).map(idOf) : [];
  if (external.length > 0)
    changes.push({
      kind: "port",
      text: `CLOSES port ${listed(external)} wherever a host's firewall does not allow it`,
      isLoss: true,
    });
  return changes;
}

function changesIsolation(before: Deployed, after: Deployed): boolean {
  return Boolean(before.spec.networks) !== Boolean(after.spec.networks);
}

function isolationChanges({ before, after }: Transition): Change[] {
  if (!before || !after || !changesIsolation(before, after)) return [];
  if (!after.spec.networks) return [{ kind: "protection", text: "REMOVES its isolation", isLoss: true }];
  const names = after.spec.networks.map(({ name }) => name).join(", ");
  return [{ kind: "protection", text: `becomes isolated: only services on ${names} can connect to it` }];
}

function linkLocalChanges({ before, after }: Transition): Change[] {
  const isBlocked = after?.restrictions?.blocksLinkLocal;
  if (!before || !after || before.restrictions?.blocksLinkLocal === isBlocked) return [];
  const text = `${isBlocked ? "can no longer" : "can again"} connect to link-local addresses; that needs no restart`;
  return [{ kind: "protection", text }];
}

function dataChanges({ before, after, data: given }: Transition): Change[] {
  const seeds = after?.spec.files?.filter(({ kind }) => kind === "seed") ?? [];
  const data = given.map((each) =>
    each.outcome === "new" && seeds.some(({ target }) => target === each.target)
      ? { ...each, outcome: "filled" }
      : each,
  );
  const texts = {
    ...(!before && { kept: "takes over the data in" }),
    new: "starts with the new and empty volume",
    filled: "starts with the files of its directory in the new volume",
    seeded: "moves the data of the image's VOLUME into",
    imported: "copies the files of a host path into",
    unused: "no longer uses, but does not delete,",
  };
  return Object.entries(texts).flatMap(([outcome, text]): Change[] => {
    const volumes = [...new Set(data.filter((each) => each.outcome === outcome).map(({ volume }) => volume))];
    return volumes.length > 0
      ? [{ kind: "data", text: `${text} ${volumes.slice(0, namedSettingsMax).join(", ")}` }]
      : [];
  });
}

/** With several replicas, a rollout leaves one running. */
function outages({ before, after, order, whileStopped = "outage" }: Transition): Change[] {
  const isStopped =
    order === "stop-first" &&
    before?.spec.replicas === 1 &&
    after?.spec.mode === "service" &&
    after.spec.replicas !== 0;
  if (!isStopped || whileStopped === "nothing") return [];
  const cause = keepsData(after.spec) || keepsData(before.spec) ? "has a volume" : "stops first";
  const effect = whileStopped === "outage" ? "it is down" : "requests wait";
  return [{ kind: "outage", text: `${cause}, so ${effect} while it restarts` }];
}

/** The services with a volume all have the project's setting. */
function standbyChanges(before: readonly ServiceSpec[], after: readonly ServiceSpec[]): Change[] {
  const [old, next] = [before, after].map((specs) => specs.find(({ standby }) => standby)?.standby);
  if (!next) {
    // The standby outlasts the services that use it.
    const hadStandby = ({ name }: ServiceSpec): boolean =>
      before.some((each) => each.name === name && each.standby);
    if (!after.some((spec) => hadStandby(spec) && spec.volumes.length > 0)) return [];
    const text =
      "REMOVES the standby and its snapshots: the data will no longer survive the loss of its host";
    return [{ kind: "standby", text, isLoss: true }];
  }
  if (!old) return [{ kind: "standby", text: "adds a standby" }];
  const changes: Change[] = [];
  if (old.sizeBytes !== next.sizeBytes || old.failover !== next.failover)
    changes.push({ kind: "standby", text: "the standby's settings changed" });
  if (old.replication !== "sync" && next.replication === "sync")
    changes.push({
      kind: "standby",
      text: "replication becomes synchronous: the response to a write waits until the standby has it",
    });
  if (old.replication === "sync" && next.replication !== "sync")
    changes.push({
      kind: "standby",
      text: "REMOVES synchronous replication: a failover can lose writes that were answered",
      isLoss: true,
    });
  return changes;
}
