/**
 * From the actual to the desired kernel state: an ordered list of changes, each with its reason. Deletions come first, so
 * that a corrected entry never meets the wrong one it replaces; then the devices, their addresses, and per kind what is
 * missing: a route goes last, when the entries that it leads to are there (flannel.md 4.1). Applied to the actual state
 * the changes give the desired one; on equal states the list is empty, which ends every repair.
 */
import type { Steps } from "../../base/steps.ts";
import { isWithin } from "./address.ts";
import { entryLists, rulesOf } from "./entries.ts";
import type {
  ActualDevice,
  ActualState,
  Change,
  Device,
  EntryChange,
  EntryList,
  KernelEntries,
  KernelState,
  Route,
} from "./kernel-state.ts";

/** Entries compared in between two pauses: half a millisecond's work. */
const entriesPerStep = 500;

/** The changes that turn `actual` into `desired`, computed with pauses. */
export function* diffSteps(actual: ActualState, desired: KernelState): Steps<Change[]> {
  const removals: Change[] = [];
  const creations: Change[] = [];
  const corrections: Change[] = [];
  /** Names of devices that are gone when the entries' turn comes, and all on them. */
  const gone = new Set<string>();
  for (const device of desired.devices) {
    const found = actual.devices.find((candidate) => candidate.name === device.name);
    const wrong = found ? whyUnusable(found, device) : "missing";
    if (found && wrong === null) corrections.push(...correctionsOf(found, device));
    if (wrong === null) continue;
    const reason = `${device.name}: ${wrong}`;
    gone.add(device.name);
    if (found) removals.push({ type: "delete-device", device: device.name, reason });
    creations.push({ type: "create-device", device, reason });
  }
  const left = gone.size === 0 ? actual : without(actual, gone);
  const entries = yield* entryChanges(left, withoutOthers(desired, actual.othersRoutes));
  return [...removals, ...entries.deletions, ...creations, ...corrections, ...entries.additions];
}

function without(actual: KernelEntries, gone: ReadonlySet<string>): KernelEntries {
  const stays = (entry: { readonly device: string | null }): boolean =>
    entry.device === null || !gone.has(entry.device);
  const left = entryLists.map((list) => [
    list,
    (actual[list] as readonly { device: string | null }[]).filter(stays),
  ]);
  return Object.fromEntries(left) as KernelEntries;
}

/** What somebody else already keeps as we want it is not ours to make. */
function withoutOthers(desired: KernelState, others: readonly Route[]): KernelState {
  if (others.length === 0) return desired;
  const { text } = rulesOf("routes");
  const there = new Set(others.map(text));
  return { ...desired, routes: desired.routes.filter((route) => !there.has(text(route))) };
}

/** Why a device cannot be kept: traits that are fixed for life. Null when it can (flannel.md 4.1, EEXIST). */
function whyUnusable(found: ActualDevice, device: Device): string | null {
  const { kind, name, mac, mtu, ...traits } = device;
  if (found.kind !== kind) return `device type is ${found.kind || "unknown"}`;
  for (const [trait, value] of Object.entries(traits)) {
    if (trait !== "publicKey" && value !== null && found.traits[trait] !== value)
      return `${trait} is ${found.traits[trait]}`;
  }
  return null;
}

/** What is wrong about a device but can be corrected in place. */
function correctionsOf(found: ActualDevice, device: Device): Change[] {
  const mac = found.mac === device.mac ? null : device.mac;
  const mtu = found.mtu === device.mtu ? null : device.mtu;
  const isRekeyed = device.kind === "wireguard" && found.traits.publicKey !== device.publicKey;
  const key = isRekeyed ? { publicKey: device.publicKey } : {};
  const flaws = [
    isRekeyed && `public key is ${found.traits.publicKey}`,
    mac && `MAC is ${found.mac}`,
    mtu && `MTU is ${found.mtu}`,
    !found.up && "link is down",
  ].filter(Boolean);
  if (flaws.length === 0) return [];
  return [
    {
      type: "set-device",
      device: device.name,
      mac,
      mtu,
      ...key,
      reason: `${device.name}: ${flaws.join(", ")}`,
    },
  ];
}

function* entryChanges(
  actual: KernelEntries,
  desired: KernelState,
): Steps<{ deletions: Change[]; additions: Change[] }> {
  const isOurs = ({ prefix }: { prefix: string }): boolean =>
    desired.networks.some((network) => isWithin(prefix, network));
  const ours = { ...actual, addresses: actual.addresses.filter(isOurs) };
  const changes: Array<{ deletions: Change[]; additions: Change[] }> = [];
  for (const list of entryLists) changes.push(yield* compare(list, ours[list], desired[list]));
  return {
    deletions: changes.toReversed().flatMap(({ deletions }) => deletions),
    additions: changes.flatMap(({ additions }) => additions),
  };
}

function* compare(
  list: EntryList,
  actual: readonly unknown[],
  desired: readonly unknown[],
): Steps<{ deletions: Change[]; additions: Change[] }> {
  const { key, text, overwrites } = rulesOf(list);
  const have = yield* index(actual, text);
  const want = yield* index(desired, text);
  // An entry that stays under its key is overwritten; deleting the old one after that would take the new one.
  const kept = overwrites ? yield* index(desired, key) : new Map();
  const change = (type: EntryChange["type"], reason: string) => (entry: unknown) =>
    ({ type, list, entry, reason }) as Change;
  const extra = [...have].filter(([said, entry]) => !want.has(said) && !kept.has(key(entry)));
  const missing = [...want].filter(([said]) => !have.has(said));
  return {
    deletions: extra.map(([, entry]) => entry).map(change("delete-entry", "no matching lease")),
    additions: missing.map(([, entry]) => entry).map(change("set-entry", "missing")),
  };
}

function* index(entries: readonly unknown[], name: (entry: unknown) => string): Steps<Map<string, unknown>> {
  const named = new Map<string, unknown>();
  for (const entry of entries) {
    named.set(name(entry), entry);
    if (named.size % entriesPerStep === 0) yield;
  }
  yield;
  return named;
}
