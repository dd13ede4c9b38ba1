/** Plans and stores the files and secrets that come with a deploy. Files are versions of an internal secret, so they are encrypted too. */

import type { RecordWrite } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../rollout/controller/core/guards.ts";
import {
  prunedKey,
  prunedService,
  prunedVersions,
} from "../../../rollout/controller/core/projects/project-record.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import { type Application, fileLimits } from "../../../spec/model/application.ts";
import { filesSecret, fullName, projectOf } from "../../../spec/model/names.ts";
import { type ServiceSpec, secretNamesOf } from "../../../spec/model/spec.ts";
import { checkedSpecs } from "../../../spec/model/validate.ts";
import { assertSecretUnprotected } from "../core/confinement.ts";
import { keptSpecs, type ProjectDeploy, selectedSpecs } from "../core/projects.ts";
import type { SecretWrite } from "../core/secret-writes.ts";

/** Methods reject with ServiceError or KvError. */
export interface SecretStore {
  currentVersions(names: readonly string[]): Promise<ReadonlyMap<string, number>>;
  list(): Promise<readonly { readonly name: string; readonly byDeployer?: true }[]>;
  remove(name: string): Promise<void>;
  /** False also if that version no longer exists. */
  holds(name: string, version: number, value: Uint8Array): Promise<boolean>;
  /** Throws if the store would reject the name or the value. */
  check(name: string, value: Uint8Array): void;
  stage(write: SecretWrite): Promise<void>;
  unstage(write: SecretWrite): Promise<void>;
  publish(staged: readonly SecretWrite[], write: RecordWrite, grant?: Grant): Promise<void>;
  readInternal(name: `.${string}`, version: number): Promise<Uint8Array>;
  writeInternal(name: `.${string}`, value: Uint8Array): Promise<number>;
  /** Every stored version is below it. */
  nextVersion(): Promise<number>;
  prune(
    before: { readonly name: string; readonly version: number },
    pinned: readonly number[],
  ): Promise<void>;
}

export interface Contents {
  readonly specs: readonly ServiceSpec[];
  /** The versions of the deploy's own secrets. */
  readonly secretVersions: ReadonlyMap<string, number>;
  readonly writes: readonly SecretWrite[];
}

/** Gives a new value the next free number, and returns that. */
type AddWrite = (write: Omit<SecretWrite, "version">) => Promise<number>;

export type StoreWrites = (writes: readonly SecretWrite[], write: Write) => Promise<void>;

export class DeployContents {
  readonly #store: SecretStore;
  readonly #catalog: Catalog;
  readonly #grant: Grant | undefined;

  constructor(store: SecretStore, catalog: Catalog, grant?: Grant) {
    this.#grant = grant;
    this.#store = store;
    this.#catalog = catalog;
  }

  /** Returns the specs with the names and versions that they will be stored with. What has not changed keeps its version. */
  async plan(deploy: ProjectDeploy): Promise<Contents> {
    const { application } = deploy;
    const writes: SecretWrite[] = [];
    const add: AddWrite = async (write) => {
      const version = writes.length > 0 ? writes.at(-1)!.version + 1 : await this.#store.nextVersion();
      writes.push({ ...write, version });
      return version;
    };
    const selected = selectedSpecs(deploy);
    const own = (name: string): string => fullName(name, deploy.project);
    const used = selected.flatMap(secretNamesOf).map(own);
    const needsNames = deploy.project !== defaultProject || application.secrets.length > 0;
    const secretVersions = new Map(needsNames ? await this.#store.currentVersions(used) : []);
    const given = new Map(application.secrets.map(({ name, value }) => [own(name), value]));
    for (const [name, encoded] of given) {
      if (!used.includes(name)) continue;
      const value = Buffer.from(encoded, "base64");
      const current = secretVersions.get(name);
      if (current && (await this.#store.holds(name, current, value))) continue;
      this.#store.check(name, value);
      if (this.#grant) assertSecretUnprotected(name, deploy.project, this.#catalog);
      if (current && !application.replace) this.#assertOwnSecret(name, deploy);
      secretVersions.set(name, await add({ name, value, replaces: current ?? null }));
    }
    const specs: ServiceSpec[] = [];
    const contested = await this.#contestedNames([...secretVersions.keys()], deploy.project, application);
    for (const spec of selected) {
      const bind = (name: string): string => {
        if (!secretVersions.has(own(name))) return name;
        return contested.has(name) ? this.#boundName(name, own(name), spec) : own(name);
      };
      const secrets = spec.secrets.map((use) => ({ ...use, name: bind(use.name) }));
      const routes = spec.routes?.map((route) =>
        route.basicAuth ? { ...route, basicAuth: bind(route.basicAuth) } : route,
      );
      specs.push({
        ...spec,
        secrets,
        ...(routes && { routes }),
        ...(spec.files && { files: await this.#planFiles(spec, application, add) }),
      });
    }
    return {
      specs: checkedSpecs(deploy.specs.map((spec) => specs[selected.indexOf(spec)] ?? spec)),
      secretVersions,
      writes,
    };
  }

  /**
   * Runs `commit`, which passes the writes of its accepted plan to `store` before it sends its transaction. The values may be too large for
   * that transaction, so they are stored ahead of it, where nothing finds them until it succeeds.
   */
  async committing<Result>(commit: (store: StoreWrites) => Promise<Result>): Promise<Result> {
    const staged: SecretWrite[] = [];
    const store: StoreWrites = async (writes, write) => {
      const missing = writes.filter((each) => !staged.includes(each));
      // That takes long enough for the plan to become outdated.
      if (missing.length > 0) write.requireUnchangedRecords();
      for (const each of missing) {
        await this.#store.stage(each);
        staged.push(each);
      }
      const named = writes.filter(({ replaces }) => replaces !== undefined);
      if (named.length > 0) await this.#store.publish(named, write, this.#grant);
    };
    const result = await commit(store).catch(async (error: unknown) => {
      // After any other error, the transaction may have succeeded.
      if (error instanceof ServiceError)
        await Promise.allSettled(staged.map((each) => this.#store.unstage(each)));
      throw error;
    });
    for (const { name, replaces } of staged)
      if (replaces) await this.#store.prune({ name, version: replaces }, this.#pinnedVersions(name));
    return result;
  }

  /** The names of an operator's secrets that one of `own`, which a deployer has written, would hide. */
  async #contestedNames(
    own: readonly string[],
    project: string,
    { secrets }: Application,
  ): Promise<Set<string>> {
    const stored = own.length > 0 && project !== defaultProject ? await this.#store.list() : [];
    const ofDeployers = new Set(stored.filter(({ byDeployer }) => byDeployer).map(({ name }) => name));
    const names = stored
      .map(({ name }) => name)
      .filter((name) => !secrets.some((each) => each.name === name));
    return new Set(names.filter((name) => ofDeployers.has(fullName(name, project))));
  }

  /** A service stays bound to the secret that it has. A deployer's other services can only have the project's. */
  #boundName(outer: string, own: string, spec: ServiceSpec): string {
    const state = this.#catalog.state(spec.name);
    const bound = (state ? this.#catalog.specsInUse(state) : []).flatMap(secretNamesOf);
    if (bound.includes(outer)) return outer;
    if (bound.includes(own) || this.#grant) return own;
    throw invalid(
      spec,
      "secrets",
      `${spec.name} names the secret ${outer}, and a deployer has written ${own}; name ${own} in the file to use that, or run agent secret remove ${own} to use ${outer}`,
    );
  }

  /** Runs `change`, then deletes the files of these services that were stored before it and that no kept version uses. */
  async pruning<Result>(services: readonly string[], change: () => Promise<Result>): Promise<Result> {
    const catalog = this.#catalog;
    const contentsOf = (service: string): number[] => {
      const kept = catalog.state(service)?.removing ? [] : keptSpecs(service, catalog);
      const pruned = prunedService(service, catalog)?.versions.map(({ spec }) => spec) ?? [];
      return [...kept, ...pruned].flatMap((spec) => spec.files?.map(({ content }) => content) ?? []);
    };
    const revisionsOf = (service: string): string =>
      `${catalog.revisionOf(service)} ${catalog.registry.records.get(prunedKey(service))?.revision}`;
    const withFiles = services.filter((service) => contentsOf(service).length > 0);
    const version = withFiles.length > 0 ? await this.#store.nextVersion() : 0;
    const revisions = withFiles.map(revisionsOf);
    const result = await change();
    for (const [index, service] of withFiles.entries()) {
      // Only a write proves that the catalog is as recent as `version`.
      if (revisionsOf(service) === revisions[index]) continue;
      await this.#store.prune({ name: filesSecret(service), version }, contentsOf(service));
    }
    return result;
  }

  async #planFiles(
    spec: ServiceSpec,
    { contents }: Application,
    add: AddWrite,
  ): Promise<NonNullable<ServiceSpec["files"]>> {
    const name = filesSecret(spec.name);
    const kept = keptSpecs(spec.name, this.#catalog).flatMap(({ files = [] }) => files);
    // Rejects in a cluster that cannot encrypt.
    await this.#store.nextVersion();
    const files = [];
    for (const { target, content: index, kind } of spec.files ?? []) {
      const value = Buffer.from(contents[index - 1] ?? "", "base64");
      if (value.length === 0 || value.length > fileLimits.storedBytes)
        throw invalid(
          spec,
          "files",
          `${spec.name}: the archive for ${target} must have 1 to ${fileLimits.storedBytes} bytes`,
        );
      let content: number | undefined;
      for (const version of new Set(
        kept.filter((file) => file.target === target).map((file) => file.content),
      ))
        content ??= (await this.#store.holds(name, version, value)) ? version : undefined;
      files.push({
        target,
        content: content ?? (await add({ name, value })),
        ...(kind && { kind }),
      });
    }
    return files;
  }

  #pinnedVersions(secret: string): number[] {
    const kept = [...this.#catalog.names].flatMap((name) => this.#catalog.keptVersions(name));
    return [...kept, ...prunedVersions(this.#catalog)].flatMap(
      (version) => version.secretVersions[secret] ?? [],
    );
  }

  #assertOwnSecret(name: string, { project, orphans, application }: ProjectDeploy): void {
    const users = [...this.#catalog.names].filter((service) =>
      keptSpecs(service, this.#catalog).some((spec) => secretNamesOf(spec).includes(name)),
    );
    const isOwn =
      project === defaultProject
        ? users.length > 0 && users.every((user) => [...application.services, ...orphans].includes(user))
        : users.every((user) => projectOf(user) === project);
    if (isOwn) return;
    throw conflict(
      `the secret ${name} exists with another value, and may belong to another application; pass -p NAME to deploy a separate project, or --replace to overwrite it`,
    );
  }
}
