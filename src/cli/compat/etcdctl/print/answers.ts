/**
 * What a command has to tell, whatever its form: a type for each kind of answer. A printer (simple.ts, json.ts, fields.ts, protobuf.ts,
 * table.ts) has a function for each kind that it can print; etcd refuses the rest, and so do we.
 */
import type * as admin from "../../../../store/state/wire/admin-messages.ts";
import type * as wire from "../../../../store/state/wire/messages.ts";
import type { Piece } from "./pieces.ts";

interface EndpointStatus {
  readonly endpoint: string;
  readonly status: wire.StatusResponse;
}
interface EndpointHash {
  readonly endpoint: string;
  readonly hash: admin.HashKVResponse;
}
export interface EndpointHealth {
  readonly endpoint: string;
  readonly health: boolean;
  readonly took: string;
  /** Empty when there is none. */
  readonly error: string;
}

/** What was done, in a sentence for people. */
interface Told {
  readonly text: string;
}

export interface Answers {
  readonly get: wire.RangeResponse & { readonly valuesOnly?: boolean };
  readonly put: wire.PutResponse;
  readonly del: wire.DeleteRangeResponse;
  readonly txn: wire.TxnResponse;
  readonly watch: wire.WatchResponse;
  /** A change whose answer is a header only. */
  readonly done: admin.AuthResponse & Told;
  readonly authStatus: admin.AuthStatusResponse;
  readonly downgrade: admin.DowngradeResponse & Told;
  readonly leaderMoved: admin.MoveLeaderResponse & Told;
  readonly leaseGrant: wire.LeaseGrantResponse;
  readonly leaseKeepAlive: wire.LeaseKeepAliveResponse;
  readonly leaseTimeToLive: wire.LeaseTimeToLiveResponse & { readonly keysAsked: boolean };
  readonly leases: wire.LeaseLeasesResponse;
  readonly members: wire.MemberListResponse;
  readonly memberAdded: admin.MemberAddResponse & Told;
  readonly memberChanged: admin.MemberUpdateResponse & Told;
  readonly alarms: admin.AlarmResponse;
  readonly role: admin.AuthRoleGetResponse & { readonly name: string };
  readonly roles: admin.AuthRoleListResponse;
  readonly user: admin.AuthUserGetResponse & { readonly name: string };
  readonly users: admin.AuthUserListResponse;
  readonly endpointStatus: readonly EndpointStatus[];
  readonly endpointHash: readonly EndpointHash[];
  readonly endpointHealth: readonly EndpointHealth[];
}

export interface Style {
  /** `--hex`: keys and values as `\x61`, where the form is for people. */
  readonly hex: boolean;
}

export type Printer = {
  readonly [Kind in keyof Answers]?: (answer: Answers[Kind], style: Style) => Piece[];
};
