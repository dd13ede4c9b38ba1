/** Sets the fields that depend on several keys, or on several services. */

import { podMountPoint } from "../model/mounts.ts";
import {
  defaultRollout,
  defaultStartPeriodMs,
  isNamedVolume,
  type NetworkSpec,
  type PublishedPort,
  type VolumeSpec,
} from "../model/spec.ts";
import type { Draft } from "./draft.ts";
import { volumeName } from "./mounts.ts";
import { reject } from "./problems.ts";
import { completeTemplates } from "./templates.ts";
import { addTmpfsVolumes } from "./tmpfs-volumes.ts";

export function relate(drafts: readonly Draft[]): void {
  for (const draft of drafts) joinPod(draft, drafts);
  for (const group of Map.groupBy(drafts, ({ volumeScope }) => volumeScope).values()) {
    shareVolumes(group);
    addTmpfsVolumes(group);
  }
  for (const draft of drafts) addAnonymousVolumes(draft);
  for (const draft of drafts) addVolumesFrom(draft, drafts);
  for (const draft of drafts) {
    checkFixedAddresses(draft, drafts);
    completePorts(draft);
    completeOrder(draft);
    completeTemplates(draft);
    const capabilities = draft.format === "compose" && draft.originOf("container.capAdd");
    if (capabilities && !/^(root|0)\b/.test(`${draft.get("container.user") ?? 0}`))
      draft
        .at(capabilities)
        .warn("unlike Docker, podman also gives these capabilities to a user other than root");
    if (draft.format === "compose" && draft.get("network") !== "host" && draft.mentions("127.0.0.11"))
      draft.at({ ...draft.position, key: "resolver" }).set("container.dockerResolver", true);
    completeTiming(draft);
    const user = draft.defaultUser;
    if (user && !draft.get("container.user"))
      draft.at({ ...draft.position, key: "UserNS=" }).set("container.user", user);
  }
}

export function isSingle(draft: Draft): boolean {
  return Number(draft.get("replicas") ?? 1) <= 1;
}

export function startPod(owner: Draft): void {
  const spec = owner.at({ ...owner.position, key: "pod" });
  if (owner.get("network") === "host") return;
  spec.set("pod", owner.name);
  spec.addOnce("volumes", podVolume(owner));
}

function podVolume({ name }: Draft): VolumeSpec {
  return { source: volumeName(`pod-${name}`), target: podMountPoint, readOnly: true, owner: name };
}

function findService(name: string, drafts: readonly Draft[]): Draft {
  const found =
    drafts.find((draft) => draft.name === name.toLowerCase()) ??
    drafts.find((draft) => draft.list("aliases").includes(name.toLowerCase()));
  return found ?? reject(`${name} is not part of this deploy; deploy its file too`);
}

function joinPod(draft: Draft, drafts: readonly Draft[]): void {
  if (!draft.networkOf) return;
  const { name, origin } = draft.networkOf;
  draft.problems.attempt(origin, () => {
    const [owner, spec] = [findService(name, drafts), draft.at(origin)];
    if (owner.networkOf) reject(`${name} has no network of its own; name ${owner.networkOf.name}`);
    if (draft.list("networks").length > 0)
      reject("a service that shares a network namespace cannot have networks; remove them");
    // A VPN container sets up its firewall first.
    spec.addOnce("dependsOn", owner.name);
    if (owner.get("network") === "host") return spec.set("network", "host");
    startPod(owner);
    spec.set("pod", owner.name);
    spec.add("volumes", podVolume(owner));
    for (const { aliases: _aliases, ...network } of owner.list<NetworkSpec>("networks"))
      spec.add("networks", network);
    for (const field of [
      "container.extraHosts",
      "container.dnsServers",
      "container.dnsSearch",
      "container.dnsOptions",
    ] as const)
      for (const item of owner.list<string>(field)) spec.addOnce(field, item);
  });
}

/** The owner of a volume that several services mount is the first that writes to it. The leader keeps an existing volume's owner. */
function shareVolumes(drafts: readonly Draft[]): void {
  const uses = drafts.flatMap((draft) =>
    draft.list<VolumeSpec>("volumes").map((mount, index) => ({ draft, mount, index })),
  );
  const named = uses.filter(
    ({ draft, mount }) => draft.format !== "unit" && isNamedVolume(mount) && mount.owner === undefined,
  );
  for (const [name, users] of Map.groupBy(named, ({ mount }) => mount.source)) {
    if (new Set(users.map(({ draft }) => draft)).size < 2) continue;
    const { draft: last, index: at } = users.at(-1)!;
    if (last.perServiceVolumes.has(name))
      last.problems.add(
        last.originOf(`volumes.${at}`)!,
        `several services would share ${name}, although its name has a template; declare one volume for each, or remove the name`,
      );
    const stated = users.filter(({ mount }) => mount.sharing);
    const sharing = stated[0]?.mount.sharing;
    for (const { draft, mount, index } of stated)
      if (mount.sharing !== sharing)
        draft.problems.add(
          draft.originOf(`volumes.${index}`)!,
          `the volume ${name} is ${mount.sharing} here, but ${sharing} in ${stated[0]!.draft.name}; remove one of the settings`,
        );
    const spread = users.find(({ draft }) => draft.format === "quadlet" && !isSingle(draft))?.draft;
    const owner = (users.find(({ mount }) => !mount.readOnly) ?? users[0]!).draft.name;
    if (spread && sharing !== "shared")
      spread.problems.note(
        `each replica has its own volume ${name}, because ${spread.name} has several; to share it, add sharing=shared to Volume=`,
      );
    else
      for (const { draft, mount, index } of users)
        draft.list<VolumeSpec>("volumes")[index] = { ...mount, owner };
  }
}

/** Compose hands an anonymous volume on to the next container. Swarm and Quadlet do not. */
function addAnonymousVolumes(draft: Draft): void {
  for (const { volume, origin } of draft.anonymousVolumes) {
    const path = volume.target.replace(/\/+$/, "");
    // A volume would keep the modules of the first image for ever.
    if (draft.format !== "compose" || !isSingle(draft) || path.endsWith("/node_modules"))
      draft.at(origin).addOnce("container.scratchPaths", path);
    else
      draft
        .at(origin)
        .addOnce("volumes", { ...volume, source: volumeName(`${draft.name}${path.replaceAll("/", ".")}`) });
  }
}

function addVolumesFrom(draft: Draft, drafts: readonly Draft[]): void {
  for (const { name, readOnly, origin } of draft.volumesFrom)
    draft.problems.attempt(origin, () => {
      const [other, spec] = [findService(name, drafts), draft.at(origin)];
      const isFree = ({ target }: { target: string }): boolean =>
        target !== podMountPoint &&
        ![...draft.list<VolumeSpec>("volumes"), ...draft.storedFiles].some((each) => each.target === target);
      const volumes = other.list<VolumeSpec>("volumes");
      if (
        volumes.length + other.storedFiles.length === 0 ||
        other.volumesFrom.length + other.list("container.remoteVolumes").length > 0
      )
        reject(`the volumes of ${name} cannot be inherited; mount the same named volume in both services`);
      spec.addOnce("dependsOn", other.name);
      // A seed has the target of its volume, so it is added after that.
      const files = other.storedFiles.filter(isFree);
      for (const [index, mount] of volumes.entries()) {
        if (!isFree(mount)) continue;
        volumes[index] = isNamedVolume(mount) ? { owner: other.name, ...mount } : mount;
        spec.add("volumes", { ...volumes[index], readOnly: readOnly || mount.readOnly });
      }
      for (const { kind, ...file } of files)
        draft.storedFiles.push(!kind || (readOnly && kind === "writable") ? file : { ...file, kind });
    });
}

/** A fixed address makes no difference unless something refers to it. */
function checkFixedAddresses(draft: Draft, drafts: readonly Draft[]): void {
  for (const { address, origin } of draft.fixedAddresses) {
    const user = drafts.find((each) => each.mentions(address));
    if (user)
      draft.problems.add(
        origin,
        `${origin.key}: a replica cannot have a fixed address, and ${user.name} uses ${address}; use the name ${draft.name} there`,
      );
    else
      draft
        .at(origin)
        .warn(
          `a replica cannot have a fixed address; clients of ${address} must use the name ${draft.name}, or a published port`,
        );
  }
}

function completePorts(draft: Draft): void {
  const origin = draft.originOf("publish");
  if (!origin || draft.format === "unit") return;
  const [ports, networks] = [draft.list<PublishedPort>("publish"), draft.list<NetworkSpec>("networks")];
  const isInternal = networks.length > 0 && networks.every(({ internal }) => internal);
  const isMapped =
    draft.get("network") === "host" &&
    ports.some(({ hostPort, port, address, assigned }) => hostPort !== port || address || assigned);
  if (!isInternal && !isMapped) return;
  draft
    .at(origin)
    .warn(
      isInternal
        ? "as in Docker, a service with only internal networks publishes no ports"
        : "as in Docker, ports are not mapped on the host's network",
    );
  draft.unset("publish");
}

/** Swarm would start a second writer on the volume. */
function completeOrder(draft: Draft): void {
  if (
    draft.format !== "compose" ||
    draft.get("rollout.order") !== "start-first" ||
    !draft.list<VolumeSpec>("volumes").some(isNamedVolume)
  )
    return;
  draft.at(draft.originOf("rollout.order")!).warn("the old replica stops first, because it has a volume");
  draft.unset("rollout.order");
}

function completeTiming(draft: Draft): void {
  const startMs = Number(draft.get("health.startPeriodMs") ?? 0);
  const provenMs = startMs + Number(draft.get("rollout.healthyForMs") ?? defaultRollout.healthyForMs);
  if (
    provenMs >= defaultRollout.deadlineMs &&
    draft.get("rollout.deadlineMs") === undefined &&
    (startMs > 0 || draft.format === "compose")
  )
    draft
      .at(draft.originOf("health.startPeriodMs") ?? draft.originOf("rollout.healthyForMs")!)
      .set("rollout.deadlineMs", provenMs + defaultRollout.deadlineMs);
  const timing = draft.get("health.probe") === undefined && draft.originOf("health");
  const usesImageCheck =
    draft.get("container.image") && !draft.get("imageHealth.disabled") && draft.get("mode") !== "job";
  if (timing && usesImageCheck) draft.move("health", "imageHealth");
  else if (timing)
    draft.problems.add(timing, `${timing.key} needs a health check; add one, or remove this key`);
  else if (startMs === defaultStartPeriodMs)
    draft.at(draft.originOf("health.startPeriodMs")!).set("rollout.keepsStartPeriod", true);
  if (draft.get("schedule") && draft.get("rollout.deadlineMs") === defaultRollout.deadlineMs)
    draft.at(draft.originOf("rollout.deadlineMs")!).set("rollout.limitsRuns", true);
}
