/** `agent volume restore-points`. */
import { isoTime } from "../../apps/data/backup/core/snapshots.ts";
import { binarySizeText } from "../../base/size-text.ts";
import { listBackups } from "../backup/handlers.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError } from "../errors.ts";
import { show, timeText } from "../output.ts";
import { hasStatus } from "../response-errors.ts";
import { columns } from "../table.ts";
import { ofVolume } from "./names.ts";

export const handleRestorePoints: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const listed = await client.call(
    "GET /argosy/v1/volumes/:id/restore-points",
    ofVolume(given.text("volume")),
  );
  const backups = await listBackups({ client, given, terminal }).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    const isNotSetUp = hasStatus(error, 409);
    terminal.complain(
      `agent: note: no backups are listed${isNotSetUp ? "; see agent backup status" : `: ${error.message}`}`,
    );
    return [];
  });
  // Without --exact, a point that has expired meanwhile would stand for an older one. Earlier releases do not have that flag.
  const atFlags = (time: number): string =>
    listed.exact ? `--at ${new Date(time).toISOString()} --exact` : `--at ${isoTime(time)}`;
  const points = [
    ...listed.points.map((point) => ({
      ...point,
      flags: point.copy ? `--copy ${point.copy}` : atFlags(point.time),
    })),
    ...backups
      .filter(({ kind }) => kind === "files")
      .map(({ time, host, bytes = null }) => ({
        kind: "backup",
        time,
        host,
        sizeBytes: bytes,
        ownBytes: null,
        flags: `--backup ${atFlags(time)}`,
      })),
  ].sort((a, b) => a.time - b.time);
  const sizeOf = (bytes: number | null): string | null => (bytes === null ? null : binarySizeText(bytes));
  return show(given, terminal, { volume: listed.volume, points }, () =>
    columns(points, {
      TIME: ({ time }) => timeText(time),
      KIND: ({ kind }) => kind,
      HOST: ({ host }) => host,
      SIZE: ({ sizeBytes }) => sizeOf(sizeBytes),
      "NOT SHARED": ({ ownBytes }) => sizeOf(ownBytes),
      "RESTORE WITH": ({ flags }) => flags,
    }),
  );
};
