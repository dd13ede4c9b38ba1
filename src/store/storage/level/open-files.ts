/** Opens the LevelDB database of a directory together with its value files. */
import { Index } from "../../../base/ids.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { BatchWriter, type BatchWriterOptions } from "./batch-writer.ts";
import { LevelError } from "./errors.ts";
import { decodeMetaRow, isSupported, metaKey, metaRowVersions } from "./meta-row.ts";
import { type Database, openDatabase, openFailed } from "./open-database.ts";
import type { ValueDisk } from "./values/appender.ts";

export interface OpenFiles {
  readonly database: Database;
  readonly writer: BatchWriter;
  readonly appliedIndex: Index;
  readonly received: SnapshotMeta | null;
}

/** Throws LevelError: locked by another process, damaged, without disk space, or of a newer release. */
export async function openFiles(
  options: BatchWriterOptions,
  valueDisk: ValueDisk | undefined,
): Promise<OpenFiles> {
  const { path } = options;
  const database = await openDatabase(path);
  try {
    const row = database.getSync(metaKey);
    const { version, appliedIndex, received } = row
      ? decodeMetaRow(row)
      : { version: metaRowVersions.inline, appliedIndex: Index(0), received: null };
    if (!isSupported(version)) {
      throw new LevelError(
        `${path} has format version ${version}, but this release supports versions up to ${metaRowVersions.valueFiles}; use a newer release`,
        { code: "level.version", path, version },
      );
    }
    const writer = await BatchWriter.open({ ...options, version }, { database, valueDisk });
    return { database, writer, appliedIndex, received };
  } catch (error) {
    await database.close();
    throw error instanceof LevelError ? error : openFailed(path, error);
  }
}
