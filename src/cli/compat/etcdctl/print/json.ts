/** `-w json`, in the shapes that etcdctl gives: mostly the message itself; the client library's own structures for leases and watches. */
import { HashKVResponse } from "../../../../store/state/wire/admin-messages.ts";
import { Event, ResponseHeader, StatusResponse } from "../../../../store/state/wire/messages.ts";
import type { Codec } from "../../../../store/state/wire/protobuf.ts";
import type { Printer } from "./answers.ts";
import { array, base64, membersOf, message, object, string } from "./go-json.ts";
import { messageOfKind } from "./messages.ts";
import type { Piece } from "./pieces.ts";

const line = (text: string): Piece[] => [text, "\n"];

const plain = Object.entries(messageOfKind).map(([kind, codec]) => [
  kind,
  (answer: object): Piece[] => line(message(codec as Codec<object>, answer)),
]);

/** The header's members stand among those of the answer. */
function beside(
  { header }: { header: ResponseHeader | undefined },
  members: Readonly<Record<string, string>>,
): Piece[] {
  return line(object({ ...(header ? membersOf(ResponseHeader, header) : {}), ...members }));
}

export const json: Printer = {
  ...(Object.fromEntries(plain) as Printer),
  watch: ({ header, events, compact_revision, canceled, created }) =>
    line(
      object({
        Header: header ? message(ResponseHeader, header) : "{}",
        Events: array(events.map((event) => message(Event, event))),
        CompactRevision: String(compact_revision),
        Canceled: String(canceled),
        Created: String(created),
      }),
    ),
  leaseGrant: (answer) =>
    beside(answer, { ID: String(answer.ID), TTL: String(answer.TTL), Error: string(answer.error) }),
  leaseKeepAlive: (answer) => beside(answer, { ID: String(answer.ID), TTL: String(answer.TTL) }),
  leaseTimeToLive: (answer) =>
    beside(answer, {
      id: String(answer.ID),
      ttl: String(answer.TTL),
      "granted-ttl": String(answer.grantedTTL),
      keys: answer.keys.length === 0 ? "null" : array(answer.keys.map(base64)),
    }),
  leases: (answer) =>
    beside(answer, { leases: array(answer.leases.map(({ ID }) => object({ id: String(ID) }))) }),
  endpointStatus: (all) =>
    line(
      array(
        all.map(({ endpoint, status }) =>
          object({ Endpoint: string(endpoint), Status: message(StatusResponse, status) }),
        ),
      ),
    ),
  endpointHash: (all) =>
    line(
      array(
        all.map(({ endpoint, hash }) =>
          object({ Endpoint: string(endpoint), HashKV: message(HashKVResponse, hash) }),
        ),
      ),
    ),
  endpointHealth: (all) =>
    line(
      array(
        all.map(({ endpoint, health, took, error }) =>
          object({
            endpoint: string(endpoint),
            health: String(health),
            took: string(took),
            error: error === "" ? undefined : string(error),
          }),
        ),
      ),
    ),
};
