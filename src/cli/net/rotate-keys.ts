import { unlessAgentError } from "../../base/errors.ts";
import { printable } from "../../base/printable.ts";
import { sleep } from "../../base/sleep.ts";
import { systemClock as clock } from "../../host/clock.ts";
import type { HostKey } from "../../network/api/key-rotation.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { failure } from "../errors.ts";
import { columns } from "../table.ts";
import { hostNames } from "./host-names.ts";
import { show } from "./output.ts";

const pollMs = 250;

interface HostRotation extends Omit<HostKey, "publicKey"> {
  /** Null if it is not known. */
  readonly name: string | null;
  /** `removed`: the host's lease ended, and its old key with it. */
  readonly state: "rotated" | "pending" | "removed";
  readonly publicKey: string | null;
}

export const handleRotateKeys: Handler = async (given, terminal) => {
  const timeoutMs = durationMs("timeout", given.text("timeout")) || Number.POSITIVE_INFINITY;
  const client = await connect(given, terminal);
  const { keys: before } = await client.call("POST /argosy/v1/network/rotate-keys");
  if (before.length === 0)
    throw failure("no host has published a key, so none was replaced; see agent net status on each host");
  const names = await hostNames(client);

  let hosts = progressOf(before, before, names);
  const pending = (): HostRotation[] => hosts.filter(({ state }) => state === "pending");
  const end = clock.now() + timeoutMs;
  for (let reported = 0; pending().length > 0 && clock.now() < end; ) {
    if (pending().length !== reported)
      terminal.complain(`Waiting for new keys from ${pending().length} of ${hosts.length} hosts`);
    reported = pending().length;
    await sleep(clock, pollMs);
    // The rotation continues through a leader election or an agent's restart, so the wait does too.
    const current = await unlessAgentError(client.call("GET /argosy/v1/network/rotate-keys"));
    if (current) hosts = progressOf(before, current.keys, names);
  }
  show({ complete: pending().length === 0, hosts }, screen, given, terminal);
  if (pending().length === 0) return 0;
  const late = pending().map(({ name, publicIp }) => printable(name ?? publicIp));
  throw failure(
    `no new key from ${late.join(", ")}. A host that is down replaces its key when it returns, and the old key is accepted until then; ` +
      "on a running host, see agent net status. flanneld does not rotate keys",
  );
};

function progressOf(
  before: readonly HostKey[],
  current: readonly HostKey[],
  names: ReadonlyMap<string, string>,
): HostRotation[] {
  const inUse = new Set(current.map(({ publicKey }) => publicKey));
  const byHost = new Map(current.map((key) => [`${key.network} ${key.publicIp}`, key.publicKey]));
  return before.map((old) => {
    const name = names.get(old.publicIp) ?? null;
    if (inUse.has(old.publicKey)) return { name, ...old, state: "pending" };
    const publicKey = byHost.get(`${old.network} ${old.publicIp}`) ?? null;
    return { name, ...old, publicKey, state: publicKey === null ? "removed" : "rotated" };
  });
}

function screen({ hosts }: { hosts: readonly HostRotation[] }): string {
  return columns(hosts, {
    HOST: ({ name, publicIp }) => name ?? publicIp,
    SUBNET: ({ subnet }) => subnet,
    STATE: ({ state }) => state,
    "PUBLIC KEY": ({ publicKey }) => publicKey,
  });
}
