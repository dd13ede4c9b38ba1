/** `agent snapshot status`: the numbers and the forms of `etcdctl snapshot status`. */

import { sizeText } from "../../base/size-text.ts";
import { SnapshotFile, type SnapshotSummary } from "../../store/server/restore/snapshot-file.ts";
import type { Handler } from "../command.ts";
import { table } from "../table.ts";

export const handleStatus: Handler = async (given, terminal) => {
  const line = statusLine(snapshotStatus(given.text("file")));
  const form = given.text("write-out");
  const header = Object.keys(line.row).map((name) => name.toUpperCase());
  terminal.out(form === "table" ? table(header, [Object.values(line.row)]) : lineText(line, form));
  return 0;
};

export interface SnapshotStatus extends SnapshotSummary {
  /** What a file of etcd 3.6 says of its layout, such as `3.6.0`; empty in older ones and ours. */
  readonly version: string;
}

/** Throws RestoreError, for an altered file too, of which etcdctl takes no notice. */
export function snapshotStatus(path: string): SnapshotStatus {
  const file = SnapshotFile.open(path);
  try {
    if (file.hasChecksum) file.verify();
    file.assertEtcd();
    return { ...file.summary(), version: file.storageVersion() };
  } finally {
    file.close();
  }
}

/** A result of one row, in each form of `--write-out`. */
export interface Line {
  readonly json: object;
  readonly fields: Readonly<Record<string, string | number>>;
  /** Cells by their headings. */
  readonly row: Readonly<Record<string, string>>;
}

export function statusLine({ hash, revision, totalKey, totalSize }: SnapshotSummary): Line {
  return {
    json: { hash, revision, totalKey, totalSize },
    fields: { Hash: hash, Revision: revision, Keys: totalKey, Size: totalSize },
    row: {
      hash: hash.toString(16),
      revision: String(revision),
      "total keys": String(totalKey),
      "total size": sizeText(totalSize),
    },
  };
}

/** The forms `json`, `fields` and `simple`. Each program has its own tables. */
export function lineText({ json, fields, row }: Line, form: string): string {
  if (form === "json") return `${JSON.stringify(json)}\n`;
  if (form === "simple") return `${Object.values(row).join(", ")}\n`;
  const lines = Object.entries(fields).map(([name, value]) => `"${name}" : ${value}\n`);
  return lines.join("");
}
