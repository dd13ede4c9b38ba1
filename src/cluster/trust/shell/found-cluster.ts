/** Turns the store of a one-member cluster, empty or restored, into a secured cluster whose only server is this host. */

import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import { highestFormat } from "../../../base/format.ts";
import type { Clock } from "../../../base/ports.ts";
import { agentVersion } from "../../../base/version.ts";
import { skydnsPrefix } from "../../../network/core/skydns-prefix.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { AlarmAction } from "../../../store/state/wire/admin-messages.ts";
import { TrustError } from "../core/errors.ts";
import { userOf } from "../core/identity.ts";
import { assertNameDistinct } from "../core/join.ts";
import type { CredentialView } from "../core/messages.ts";
import { type HostRecord, networkPrefix, secretsPrefix } from "../core/records.ts";
import { clusterPrefixes, readerRoles, roleOfHost } from "../core/roles.ts";
import {
  newAuthority,
  newClusterKey,
  newKeyPair,
  pinOf,
  randomHex,
  trustedPins,
  unsealIssuer,
} from "../host/ca.ts";
import type { HostFiles, HostSettings } from "../host/host-files.ts";
import { localUser } from "../security.ts";
import { addRole, addUser, deleteUser } from "./accounts.ts";
import { Authority } from "./authority.ts";
import { recordKeyHandedOut } from "./cluster-key.ts";
import { viewOf } from "./credentials.ts";
import { Hosts, releaseSubnet } from "./hosts.ts";
import { RecordStore } from "./record-store.ts";

export interface Founding extends Pick<HostRecord, "name" | "address" | "machineId"> {
  /** Keeps the CA, workers and credentials of a restored store. */
  readonly recoveryKey: string | null;
  /** Discards them instead. */
  readonly newCa: boolean;
  /** Chooses the restored workers to remove, which frees their names and addresses for new hosts. Default: none. */
  readonly isLost?: ((worker: HostRecord) => Promise<boolean>) | undefined;
  /** The overlay's configuration, given the one in the store; null leaves the store as it is. May throw. */
  readonly networkConfig: (stored: string | null) => string | null;
}

/** The hosts and credentials of a snapshot that have access to the restored cluster, and the join tokens that do not. */
export interface RestoredAccess {
  readonly hosts: readonly Pick<HostRecord, "name" | "role" | "address">[];
  readonly credentials: readonly CredentialView[];
  readonly deletedTokens: readonly string[];
}

export interface Founded {
  readonly settings: HostSettings;
  /** Null unless the snapshot's CA was kept. */
  readonly restored: RestoredAccess | null;
}

/** Writes all of the host's files but its settings, which it returns. Throws TrustError or KvError. */
export async function foundCluster(
  founding: Founding,
  { server, files, clock }: { readonly server: Server; readonly files: HostFiles; readonly clock: Clock },
): Promise<Founded> {
  const { name, address, machineId } = founding;
  const { kv, admin } = server;
  const records = new RecordStore(server, clock);
  for (const { memberID, alarm } of server.store.alarms.list())
    await admin.call("Alarm", { action: AlarmAction.DEACTIVATE, memberID, alarm });
  const clusterKey = await establishAuthority(founding, { server, records, clock });
  const authority = new Authority(
    { address },
    { server, records, clusterKey: { of: () => clusterKey }, clock },
  );
  const hosts = new Hosts({ server, records, authority, clock });

  const state = await records.state("linearizable");
  const isReplaced = (old: HostRecord): boolean =>
    old.role === "server" || old.name === name || old.address === address || old.machineId === machineId;
  const verdicts = await Promise.all(state.hosts.map((old) => isReplaced(old) || founding.isLost?.(old)));
  const isSuperseded = (old: HostRecord): boolean => verdicts[state.hosts.indexOf(old)] === true;
  assertNameDistinct(
    state.hosts.filter((old) => old.name === name || !isSuperseded(old)),
    name,
  );
  for (const old of state.hosts.filter(isSuperseded))
    await hosts.remove(old, { keepsSubnet: old.address === address, keepsMember: true });
  await hosts.dropRoleChanges();
  const issuer = pinOf(state.authority.certificate);
  const host: HostRecord = {
    name,
    id: randomHex(8),
    role: "server",
    address,
    machineId,
    version: agentVersion,
    knownFormat: highestFormat,
    issuer,
  };
  await records.change(() => [["hosts", name, host]]);
  // A token that was used or revoked after the snapshot would be valid again.
  for (const { id } of state.tokens) await authority.revokeToken(id);

  await addRole(admin, roleOfHost("server"), "READWRITE", []);
  for (const role of readerRoles) await addRole(admin, role, "READ", clusterPrefixes);
  await addRole(admin, roleOfHost("worker"), "READ", [skydnsPrefix]);
  for (const user of [localUser, userOf({ kind: "server", name })])
    await addUser(admin, user, roleOfHost("server"));
  await admin.call("AuthEnable", {});

  const key = utf8.encode(`${networkPrefix}/config`);
  const [stored] = (await kv.range({ key })).kvs;
  const config = founding.networkConfig(stored ? utf8.decode(stored.value) : null);
  if (config !== null) await kv.put({ key, value: utf8.encode(config) });

  const { privateKey, publicKey } = newKeyPair();
  const { certificate, authorities, servers } = hosts.certify(state.authority, host, publicKey);
  await files.writeClusterKey(clusterKey);
  await files.writeAuthorities(authorities);
  await files.writeIdentity(certificate, privateKey);
  const restored = {
    hosts: state.hosts
      .filter((old) => !isSuperseded(old))
      .map(({ name, role, address }) => ({ name, role, address })),
    credentials: state.credentials
      .filter(({ issuer }) => trustedPins(state.authority).includes(issuer))
      .map((each) => ({
        ...viewOf(each),
        expires: Math.max(each.expires, ...Object.values(each.earlier ?? {})),
      })),
    deletedTokens: state.tokens.map(({ id }) => id),
  };
  return {
    settings: { format: 1, cluster: state.authority.cluster, name, role: "server", address, servers },
    restored: founding.recoveryKey === null ? null : restored,
  };
}

/** Gives the cluster key. */
async function establishAuthority(
  { recoveryKey, newCa }: Founding,
  {
    server,
    records,
    clock,
  }: { readonly server: Server; readonly records: RecordStore; readonly clock: Clock },
): Promise<string> {
  const existing = await records.findAuthority("linearizable");
  if (recoveryKey !== null) {
    if (!existing)
      throw new TrustError(
        "trust.invalid",
        "the snapshot is not from a cluster created by agent init; leave out --recovery-key-file",
      );
    unsealIssuer(existing, recoveryKey);
    if (!existing.isKeyHandedOut) await recordKeyHandedOut(records);
    return recoveryKey;
  }
  if (existing && !newCa) {
    const advice =
      "pass its key with --recovery-key-file, or pass --new-ca, which deletes the secrets and variables, and join every host again";
    throw new TrustError("trust.invalid", `the snapshot is from a secured cluster; ${advice}`);
  }
  if (existing) {
    const { hosts, credentials } = await records.state("linearizable");
    const ownUsers = credentials.filter(({ role }) => role !== "existing").map(({ name }) => name);
    for (const user of [...hosts.map(({ role, name }) => userOf({ kind: role, name })), ...ownUsers])
      await deleteUser(server.admin, user);
    for (const host of hosts) await releaseSubnet(server.kv, host, true);
    // The new cluster key cannot decrypt them, and a deploy must not find them.
    const secrets = utf8.encode(secretsPrefix);
    await server.kv.deleteRange({ key: secrets, range_end: prefixEnd(secrets) });
  }
  const clusterKey = newClusterKey();
  const services = await records.list("services", "linearizable");
  await records.reset(newAuthority(clusterKey, clock.wallMs()));
  // Without its record, a service's keys would never be deleted.
  for (const service of services)
    await records.change(() => [["services", service.name, { ...service, id: null }]]);
  return clusterKey;
}
