/** `-w simple`: keys and values a line each, and sentences. */
import { escaping, printable, printableLines } from "../../../../base/printable.ts";
import { PermissionType } from "../../../../store/state/wire/admin-messages.ts";
import { EventType, type KeyValue } from "../../../../store/state/wire/messages.ts";
import { leaseId } from "../ids.ts";
import type { Answers, Printer, Style } from "./answers.ts";
import { intervalText } from "./interval.ts";
import { hexOf, keyText, type Piece } from "./pieces.ts";
import { hashRows, memberRows, type Rows, statusRows } from "./rows.ts";

function keyValue(kv: KeyValue | undefined, { hex }: Style, valueOnly = false): Piece[] {
  if (kv === undefined) return [];
  const [key, value] = hex ? [hexOf(kv.key), hexOf(kv.value)] : [kv.key, kv.value];
  return valueOnly ? [value, "\n"] : [key, "\n", value, "\n"];
}

const told = ({ text }: { text: string }): Piece[] => [printable(text), "\n"];
const lines = (texts: readonly string[]): Piece[] => texts.map((text) => `${printable(text)}\n`);
const withCommas = ({ rows }: Rows): Piece[] => lines(rows.map((row) => row.join(", ")));

export const simple: Printer = {
  get: ({ kvs, valuesOnly }, style) => kvs.flatMap((kv) => keyValue(kv, style, valuesOnly)),
  put: ({ prev_kv }, style) => ["OK\n", ...keyValue(prev_kv, style)],
  del: ({ deleted, prev_kvs }, style) => [`${deleted}\n`, ...prev_kvs.flatMap((kv) => keyValue(kv, style))],
  txn: ({ succeeded, responses }, style) => [
    succeeded ? "SUCCESS\n" : "FAILURE\n",
    ...responses.flatMap((response) => ["\n", ...operation(response, style)]),
  ],
  watch: ({ events }, style) =>
    events.flatMap(({ type, kv, prev_kv }) => [
      type === EventType.PUT ? "PUT\n" : "DELETE\n",
      ...keyValue(prev_kv, style),
      ...keyValue(kv, style),
    ]),
  done: told,
  authStatus: ({ enabled, authRevision }) => [
    `Authentication Status: ${enabled}\n`,
    `AuthRevision: ${authRevision}\n`,
  ],
  downgrade: told,
  leaderMoved: told,
  memberAdded: ({ text }) => [printableLines(text), "\n"],
  memberChanged: told,
  leaseGrant: ({ ID, TTL }) => [`lease ${leaseId(ID)} granted with TTL(${TTL}s)\n`],
  leaseKeepAlive: ({ ID, TTL }) => [`lease ${leaseId(ID)} keepalived with TTL(${TTL})\n`],
  leaseTimeToLive,
  leases: ({ leases }) => [`found ${leases.length} leases\n`, ...lines(leases.map(({ ID }) => leaseId(ID)))],
  members: (answer) => withCommas(memberRows(answer)),
  alarms: ({ alarms }) =>
    lines(
      alarms.map(
        ({ memberID, alarm }) => `memberID:${memberID} alarm:${["NONE", "NOSPACE", "CORRUPT"][alarm]} `,
      ),
    ),
  role: ({ name, perm }) => [
    escaping`Role ${name}\n`,
    "KV Read:\n",
    ...permissions(perm, PermissionType.READ),
    "KV Write:\n",
    ...permissions(perm, PermissionType.WRITE),
  ],
  roles: ({ roles }) => lines(roles),
  user: ({ name, roles }) => [
    escaping`User: ${name}\n`,
    escaping`Roles:${roles.map((role) => ` ${role}`).join("")}\n`,
  ],
  users: ({ users }) => lines(users),
  endpointStatus: (all) => withCommas(statusRows(all)),
  endpointHash: (all) => withCommas(hashRows(all)),
};

function operation(response: Answers["txn"]["responses"][number], style: Style): Piece[] {
  const { response_range, response_put, response_delete_range, response_txn } = response;
  if (response_range) return simple.get!(response_range, style);
  if (response_put) return simple.put!(response_put, style);
  if (response_delete_range) return simple.del!(response_delete_range, style);
  return response_txn ? simple.txn!(response_txn, style) : [];
}

function leaseTimeToLive(answer: Answers["leaseTimeToLive"]): Piece[] {
  const { ID, TTL, grantedTTL, keys, keysAsked } = answer;
  if (grantedTTL === 0 && TTL === -1) return [`lease ${leaseId(ID)} already expired\n`];
  const text = `lease ${leaseId(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
  if (!keysAsked) return [text, "\n"];
  return [text, ", attached keys([", keys.map(keyText).join(" "), "])\n"];
}

/** Those that allow `wanted`, READWRITE being both. */
function permissions(perm: Answers["role"]["perm"], wanted: number): Piece[] {
  return perm
    .filter(({ permType }) => permType === wanted || permType === PermissionType.READWRITE)
    .flatMap(({ key, range_end }) => {
      const text = range_end.length === 0 ? [keyText(key)] : intervalText(key, range_end, { naming: true });
      return ["\t", ...text, "\n"];
    });
}
