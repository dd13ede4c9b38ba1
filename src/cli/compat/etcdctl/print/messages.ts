/** The kinds of answer that are one message of the API, for the forms that print a message as it is. */
import * as admin from "../../../../store/state/wire/admin-messages.ts";
import * as wire from "../../../../store/state/wire/messages.ts";
import type { Codec } from "../../../../store/state/wire/protobuf.ts";
import type { Answers } from "./answers.ts";

export const messageOfKind = {
  get: wire.RangeResponse,
  put: wire.PutResponse,
  del: wire.DeleteRangeResponse,
  txn: wire.TxnResponse,
  watch: wire.WatchResponse,
  done: admin.AuthResponse,
  authStatus: admin.AuthStatusResponse,
  downgrade: admin.DowngradeResponse,
  leaderMoved: admin.MoveLeaderResponse,
  members: wire.MemberListResponse,
  memberAdded: admin.MemberAddResponse,
  memberChanged: admin.MemberUpdateResponse,
  alarms: admin.AlarmResponse,
  role: admin.AuthRoleGetResponse,
  roles: admin.AuthRoleListResponse,
  user: admin.AuthUserGetResponse,
  users: admin.AuthUserListResponse,
} satisfies { readonly [Kind in keyof Answers]?: Codec<never> | Codec<object> };
