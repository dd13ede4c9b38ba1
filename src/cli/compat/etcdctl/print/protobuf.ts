/** `-w protobuf`: the answer's message as it came. Of a lease only the header, as etcd has it. */
import { ResponseHeader } from "../../../../store/state/wire/messages.ts";
import type { Codec } from "../../../../store/state/wire/protobuf.ts";
import type { Printer } from "./answers.ts";
import { messageOfKind } from "./messages.ts";
import type { Piece } from "./pieces.ts";

const header = (answer: { header: ResponseHeader | undefined }): Piece[] => [
  ResponseHeader.encode(answer.header ?? {}),
];

const whole = Object.entries(messageOfKind).map(([kind, codec]) => [
  kind,
  (answer: object): Piece[] => [(codec as Codec<object>).encode(answer)],
]);

export const protobuf: Printer = {
  ...(Object.fromEntries(whole) as Printer),
  leaseGrant: header,
  leaseKeepAlive: header,
  leaseTimeToLive: header,
  leases: header,
};
