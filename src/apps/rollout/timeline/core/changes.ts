/** Turns the entries of the audit log into entries of the timeline. */

import type { AuditEntry } from "../../../../cluster/trust/core/audit.ts";
import { hostNameOf } from "../../../../cluster/trust/core/identity.ts";
import type { ChangeNote } from "../../../../host/routes/core/access.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { TimelineEntry } from "./entries.ts";

/** `notes` describe an HTTP request. What hosts do is left out: they only repeat a user's command, or do routine work. */
export function entriesOfChange(
  { caller, action, details = {}, error }: AuditEntry,
  notes: readonly ChangeNote[] | undefined,
  time: number,
): TimelineEntry[] {
  if (hostNameOf(caller) !== null) return [];
  const fields = Object.entries(details).map(([name, value]) => `${name}=${value}`);
  const call: ChangeNote = {
    message: `${action}${fields.length > 0 ? ` (${fields.join(", ")})` : ""} ${error ? "attempted" : "called"}`,
    adminsOnly: true,
  };
  return (notes ?? [call]).map((note) => ({
    time,
    kind: "change",
    user: caller,
    ...(note.service && { project: projectOf(note.service) }),
    ...note,
  }));
}

const machineName = /\bmachine ([\da-f]{32})\b/;

export function namesMachine({ message }: TimelineEntry): boolean {
  return machineName.test(message);
}

/** Routes take the ID of a machine, and users know its name. */
export function withHostNames(
  entry: TimelineEntry,
  hosts: readonly { readonly name: string; readonly machineId: string }[],
): TimelineEntry {
  const nameOf = (id: string): string => hosts.find(({ machineId }) => machineId === id)?.name ?? id;
  return { ...entry, message: entry.message.replace(machineName, (_, id) => `machine ${nameOf(id)}`) };
}
