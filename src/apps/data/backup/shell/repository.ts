/** The configured repository as a server uses it: through its own restic, and through the hosts. */
import { once } from "node:events";
import { PassThrough, type Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { utf8 } from "../../../../base/bytes.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import type { ImageBackup } from "../../../replicas/images/shell/restores.ts";
import type { Secrets } from "../../../replicas/secrets/shell/store.ts";
import type { Transfer } from "../../volumes/shell/ports.ts";
import { type Settings, settingsIn } from "../core/records.ts";
import { type Access, damageIn } from "../core/repository.ts";
import { backupOfImage, backupsOf, fileNames } from "../core/snapshots.ts";
import type { HostCall, HostRequest } from "../host/host-backups.ts";
import { Restic } from "../host/restic.ts";
import type { ResticHost } from "../host/restic-process.ts";

export const secretName = ".backup";

export interface RepositoryModules {
  readonly secrets: Secrets;
  readonly host: ResticHost & { readonly name: string };
  /** Rejects with a ServiceError that names the host. */
  readonly callHost: (machine: string, call: HostCall, transfer: Transfer) => Promise<unknown>;
}

export class Repository {
  readonly settings: Settings;
  readonly #access: Access;
  readonly #modules: RepositoryModules;

  constructor(settings: Settings, access: Access, modules: RepositoryModules) {
    this.settings = settings;
    this.#access = access;
    this.#modules = modules;
  }

  restic(signal: AbortSignal): Restic {
    return new Restic(this.#access, this.#modules.host, signal);
  }

  /** The result is not validated. */
  onHost(machine: string, request: HostRequest, transfer: Transfer): Promise<unknown> {
    const call = { ...request, access: this.#access, repositoryId: this.settings.repositoryId };
    return this.#modules.callHost(machine, call, transfer);
  }
}

export function requireSettings(registry: Registry): Settings {
  const settings = settingsIn(registry);
  if (settings) return settings;
  throw conflict("backups are not set up; run agent backup setup REPOSITORY");
}

export async function openRepository(registry: Registry, modules: RepositoryModules): Promise<Repository> {
  const settings = requireSettings(registry);
  const { repository, image, secretVersion } = settings;
  const stored = await modules.secrets.readInternal(secretName, secretVersion).catch((error: unknown) => {
    if (!(error instanceof ServiceError)) throw error;
    throw conflict("cannot read the repository's credentials; run agent backup setup REPOSITORY again");
  });
  return new Repository(
    settings,
    { repository, image, credentials: JSON.parse(utf8.decode(stored)) },
    modules,
  );
}

/** The newest backup that has a pushed image. */
export async function findImageBackup(
  repository: Repository,
  digest: string,
  signal: AbortSignal,
): Promise<ImageBackup | undefined> {
  const restic = repository.restic(signal);
  const backup = backupOfImage(digest, backupsOf(await restic.snapshots()));
  return (
    backup && {
      bytes: backup.bytes,
      restore: (directory) => restic.restore(backup.snapshot, directory, () => {}),
    }
  );
}

/** Resolves when the first bytes have arrived, so that most errors can still become a response. Destroying the stream stops restic. */
export async function readDump(
  repository: Repository,
  snapshot: string,
  signal: AbortSignal,
  onDamage: () => void,
): Promise<Readable> {
  const stream = new PassThrough().on("error", () => {});
  const closed = new AbortController();
  stream.once("close", () => closed.abort());
  const restic = repository.restic(AbortSignal.any([signal, closed.signal]));
  restic
    .dump(snapshot, fileNames.dump, (output) => pipeline(output, stream, { end: false }))
    .then(
      () => stream.end(),
      (error: Error) => {
        if (damageIn(error) !== null) onDamage();
        stream.destroy(error);
      },
    );
  await once(stream, "readable");
  return stream;
}
