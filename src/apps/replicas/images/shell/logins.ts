/** The cluster's registry logins. They are one internal secret, and a record holds its version. */
import { utf8 } from "../../../../base/bytes.ts";
import { recordIn } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { imageLimits } from "../core/manifest.ts";
import { imageKeys } from "../core/records.ts";
import { closestScope, type Endpoint, type Login } from "../core/registry-settings.ts";
import type { LoginView } from "../core/views.ts";
import type { ImageRecords } from "./image-records.ts";

const secretName = ".registry";

export interface InternalSecrets {
  readInternal(name: typeof secretName, version: number): Promise<Uint8Array>;
  writeInternal(name: typeof secretName, value: Uint8Array): Promise<number>;
  prune(secret: { name: string; version: number }, pinned: readonly number[]): Promise<void>;
}

type StoredLogin = Login & LoginView;

/** Methods reject with ServiceError or KvError. */
export class Logins {
  readonly #records: ImageRecords;
  readonly #secrets: InternalSecrets;
  /** So that a pull needs no quorum. */
  #known: { readonly version: number; readonly logins: readonly StoredLogin[] } = { version: 0, logins: [] };

  constructor(records: ImageRecords, secrets: InternalSecrets) {
    this.#records = records;
    this.#secrets = secrets;
  }

  async find(endpoint: Endpoint): Promise<Login | null> {
    const logins = await this.#read();
    const scope = closestScope(
      logins.map(({ registry }) => registry),
      endpoint,
    );
    const found = logins.find(({ registry }) => registry === scope);
    return found ? { username: found.username, password: found.password } : null;
  }

  async list(): Promise<LoginView[]> {
    await this.#records.sync();
    return (await this.#read()).map(({ registry, username, updatedAt }) => ({
      registry,
      username,
      updatedAt,
    }));
  }

  set(login: StoredLogin): Promise<void> {
    return this.#change((logins) => {
      const others = logins.filter(({ registry }) => registry !== login.registry);
      if (others.length < imageLimits.logins) return [...others, login];
      throw conflict(`there are already ${others.length} logins; run agent registry logout REGISTRY`);
    });
  }

  remove(registry: string): Promise<void> {
    return this.#change((logins) => {
      const others = logins.filter((login) => login.registry !== registry);
      if (others.length < logins.length) return others;
      throw new ServiceError(
        "services.not-found",
        `there is no login for ${registry}; see agent registry list`,
      );
    });
  }

  async #read(): Promise<readonly StoredLogin[]> {
    const version = recordIn(this.#records.registry.records, imageKeys.logins).value?.secretVersion ?? 0;
    if (version === 0) return [];
    if (version !== this.#known.version)
      this.#known = {
        version,
        logins: JSON.parse(utf8.decode(await this.#secrets.readInternal(secretName, version))),
      };
    return this.#known.logins;
  }

  async #change(change: (logins: readonly StoredLogin[]) => StoredLogin[]): Promise<void> {
    let version = 0;
    await this.#records.update(imageKeys.logins, async () => {
      const logins = change(await this.#read()).sort((a, b) => a.registry.localeCompare(b.registry));
      version = await this.#secrets.writeInternal(secretName, utf8.encode(JSON.stringify(logins)));
      return { format: 1, secretVersion: version } as const;
    });
    await this.#secrets.prune({ name: secretName, version }, []);
  }
}
