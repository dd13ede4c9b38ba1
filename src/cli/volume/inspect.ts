/** `agent volume list` and `status`. */

import type { StandbyView, TaskView, VolumeView } from "../../apps/data/volumes/core/views.ts";
import { lossText } from "../../apps/spec/model/volumes.ts";
import { escaping } from "../../base/printable.ts";
import { binarySizeText } from "../../base/size-text.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { show, timeText } from "../output.ts";
import { columns } from "../table.ts";
import { ofVolume } from "./names.ts";

const sizeOf = (bytes: number | null): string => (bytes === null ? "" : binarySizeText(bytes));

export const handleList: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { volumes } = await client.call("GET /argosy/v1/volumes");
  const problems = volumes.flatMap(({ id, problems }) => problems.map((text) => escaping`${id}: ${text}\n`));
  return show(given, terminal, volumes, () => {
    const table = columns(volumes, {
      VOLUME: ({ id }) => id,
      SERVICES: ({ services }) => services.join(","),
      HOST: ({ host }) => host,
      ...(volumes.some(({ standby }) => standby) && {
        STANDBY: ({ standby }: VolumeView) => standby?.host ?? null,
      }),
      STATE: ({ state }) => state,
      SIZE: ({ sizeBytes }) => sizeOf(sizeBytes),
      "LAST BACKUP": ({ lastBackupAt }) => timeText(lastBackupAt),
      "KEPT COPIES": ({ copies }) => copies.length || null,
    });
    return problems.length > 0 ? `${table}\n${problems.join("")}` : table;
  });
};

export const handleStatus: Handler = async (given, terminal) => {
  const input = { ...ofVolume(given.text("volume")), query: { measure: true } };
  const client = await connect(given, terminal);
  const volume = await client.call("GET /argosy/v1/volumes/:id", input);
  const facts: (readonly [label: string, value: string])[] = [
    ["Volume", volume.id],
    ["State", volume.state],
    ["Services", volume.services.join(", ") || "none"],
    ["Host", volume.host],
    ["Path", volume.path],
    ["Size", sizeOf(volume.sizeBytes)],
    ["Last backup", timeText(volume.lastBackupAt) || "none"],
    ["Sharing", volume.sharing ?? ""],
    ["Slot", `${volume.slot}`],
    ...(volume.standby ? standbyFacts(volume.standby) : []),
    ["Operation", volume.task ? taskText(volume.task) : ""],
    ...volume.problems.map((problem) => ["Problem", problem] as const),
  ];
  const lines = facts.map(([label, value]) => value && escaping`${`${label}:`.padEnd(13)}${value}\n`);
  const copies = columns(volume.copies, {
    "KEPT COPY": ({ id }) => id,
    HOST: ({ host }) => host,
    SIZE: ({ sizeBytes }) => sizeOf(sizeBytes),
    SINCE: ({ keptAt }) => timeText(keptAt),
    CAUSE: ({ cause }) => cause,
  });
  return show(
    given,
    terminal,
    volume,
    () => lines.join("") + (volume.copies.length > 0 ? `\n${copies}` : ""),
  );
};

function standbyFacts(standby: StandbyView): (readonly [label: string, value: string])[] {
  const { host, state, ageMs, failover, sizeBytes, freeBytes, snapshots, lastFailover } = standby;
  const age = ageMs === null ? "" : `, had every write ${Math.ceil(ageMs / 1000)} s ago`;
  const range = `, from ${timeText(snapshots[0] ?? null)} to ${timeText(snapshots.at(-1) ?? null)}`;
  return [
    ["Standby", host === null ? "none" : `${host}, ${state}${age}`],
    [
      "Failover",
      `${failover}${lastFailover ? `; at ${timeText(lastFailover.time)} it ${lossText(lastFailover)}` : ""}`,
    ],
    ["Pool", `${sizeOf(sizeBytes)}${freeBytes === null ? "" : `, ${sizeOf(freeBytes)} free`}`],
    ["Snapshots", `${snapshots.length}${snapshots.length > 0 ? range : ""}`],
  ];
}

function taskText({ kind, phase, host, startedAt, bytes, problem }: TaskView): string {
  const copied = bytes ? `, ${binarySizeText(bytes)} copied` : "";
  const what = { move: `move to ${host}`, remove: "removal", reset: `empty start on ${host}` }[
    kind as string
  ];
  return `${what ?? `${kind} on ${host}`}, started ${timeText(startedAt)}, ${phase}${copied}${problem ? `: ${problem}` : ""}`;
}
