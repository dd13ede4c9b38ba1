/** `-w fields`: a line for each field, `"Name" : value`. */
import { PermissionType } from "../../../../store/state/wire/admin-messages.ts";
import { EventType, type KeyValue, type ResponseHeader } from "../../../../store/state/wire/messages.ts";
import type { Printer } from "./answers.ts";
import { type Piece, quoted } from "./pieces.ts";

type Value = string | number | bigint | boolean;

const row = (name: string, value: Value): string => `"${name}" : ${value}\n`;
const rows = (fields: Readonly<Record<string, Value>>): string[] =>
  Object.entries(fields).map(([name, value]) => row(name, value));

const headerOf = (header: ResponseHeader | undefined): string[] =>
  rows({
    ClusterID: header?.cluster_id ?? 0n,
    MemberID: header?.member_id ?? 0n,
    Revision: header?.revision ?? 0,
    RaftTerm: header?.raft_term ?? 0n,
  });

const keyValue = (kv: KeyValue | undefined, before = ""): string[] =>
  kv === undefined
    ? []
    : rows({
        [`${before}Key`]: quoted(kv.key),
        [`${before}CreateRevision`]: kv.create_revision,
        [`${before}ModRevision`]: kv.mod_revision,
        [`${before}Version`]: kv.version,
        [`${before}Value`]: quoted(kv.value),
        [`${before}Lease`]: kv.lease,
      });

const headerOnly = ({ header }: { header: ResponseHeader | undefined }): Piece[] => headerOf(header);

const nameOf = (names: Readonly<Record<string, number>>, value: number): string =>
  Object.keys(names).find((name) => names[name] === value) ?? String(value);

export const fields: Printer = {
  get: ({ header, kvs, more, count }) => [
    ...headerOf(header),
    ...kvs.flatMap((kv) => keyValue(kv)),
    ...rows({ More: more, Count: count }),
  ],
  put: ({ header, prev_kv }) => [...headerOf(header), ...keyValue(prev_kv, "Prev")],
  del: ({ header, deleted, prev_kvs }) => [
    ...headerOf(header),
    row("Deleted", deleted),
    ...prev_kvs.flatMap((kv) => keyValue(kv, "Prev")),
  ],
  txn: ({ header, succeeded, responses }) => [
    ...headerOf(header),
    row("Succeeded", succeeded),
    ...responses.flatMap(({ response_range, response_put, response_delete_range, response_txn }) => {
      if (response_range) return fields.get!(response_range, { hex: false });
      if (response_put) return fields.put!(response_put, { hex: false });
      if (response_delete_range) return fields.del!(response_delete_range, { hex: false });
      return response_txn ? fields.txn!(response_txn, { hex: false }) : [];
    }),
  ],
  watch: ({ header, events }) => [
    ...headerOf(header),
    ...events.flatMap(({ type, kv, prev_kv }) => [
      row("Type", nameOf(EventType, type)),
      ...keyValue(prev_kv, "Prev"),
      ...keyValue(kv),
    ]),
  ],
  done: headerOnly,
  leaseGrant: ({ header, ID, TTL }) => [...headerOf(header), ...rows({ ID, TTL })],
  leaseKeepAlive: ({ header, ID, TTL }) => [...headerOf(header), ...rows({ ID, TTL })],
  leaseTimeToLive: ({ header, ID, TTL, grantedTTL, keys }) => [
    ...headerOf(header),
    ...rows({ ID, TTL, GrantedTTL: grantedTTL }),
    ...keys.map((key) => row("Key", quoted(key))),
  ],
  leases: ({ header, leases }) => [...headerOf(header), ...leases.map(({ ID }) => row("ID", ID))],
  members: ({ header, members }) => [
    ...headerOf(header),
    ...members.flatMap((member) => [
      ...rows({ ID: member.ID, Name: quoted(member.name) }),
      ...member.peerURLs.map((url) => row("PeerURL", quoted(url))),
      ...member.clientURLs.map((url) => row("ClientURL", quoted(url))),
      row("IsLearner", member.isLearner),
      "\n",
    ]),
  ],
  alarms: ({ header, alarms }) => [
    ...headerOf(header),
    ...alarms.flatMap(({ memberID, alarm }) => rows({ MemberID: memberID, AlarmType: alarm })),
  ],
  role: ({ header, perm }) => [
    ...headerOf(header),
    ...perm.flatMap(({ permType, key, range_end }) => [
      `"PermType" :  ${nameOf(PermissionType, permType)}\n`,
      ...rows({ Key: quoted(key), RangeEnd: quoted(range_end) }),
    ]),
  ],
  roles: ({ header, roles }) => [
    ...headerOf(header),
    `"Roles" :${roles.map((role) => ` ${quoted(role)}`).join("")}\n`,
  ],
  endpointStatus: (all) =>
    all.flatMap(({ endpoint, status }) => [
      ...headerOf(status.header),
      ...rows({
        Version: quoted(status.version),
        DBSize: status.dbSize,
        Leader: status.leader,
        IsLearner: status.isLearner,
        RaftIndex: status.raftIndex,
        RaftTerm: status.raftTerm,
        RaftAppliedIndex: status.raftAppliedIndex,
        Errors: `[${status.errors.map(quoted).join(" ")}]`,
        Endpoint: quoted(endpoint),
      }),
      "\n",
    ]),
  endpointHash: (all) =>
    all.flatMap(({ endpoint, hash }) => [
      ...headerOf(hash.header),
      ...rows({ Endpoint: quoted(endpoint), Hash: hash.hash }),
      "\n",
    ]),
  endpointHealth: (all) =>
    all.flatMap(({ endpoint, health, took, error }) => [
      ...rows({ Endpoint: quoted(endpoint), Health: health, Took: took, Error: error }),
      "\n",
    ]),
};
