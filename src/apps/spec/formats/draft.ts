/** A spec under construction. It records where each field was written, so that validation errors can name the file and line. */
import type { Application, ArchiveEntry } from "../model/application.ts";
import type { PullPolicy } from "../model/image.ts";
import type { ServiceSpec, StoredFile, VolumeSpec } from "../model/spec.ts";
import { fileError, type Origin, type Position, type Problems, reject } from "./problems.ts";

type Within<Key extends keyof ServiceSpec, Part = Required<NonNullable<ServiceSpec[Key]>>> = {
  [Name in keyof Part & string as `${Key}.${Name}`]: Part[Name];
};

/** The type of each field, by the path that validation uses, such as `health.probe`. */
export type SpecFields = Required<ServiceSpec> &
  Within<"container"> &
  Within<"health"> &
  Within<"imageHealth"> &
  Within<"rollout">;
export type SpecPath = keyof SpecFields;
/** `never` for a field that is not a list. */
export type ItemAt<Path extends SpecPath> = SpecFields[Path] extends readonly (infer Item)[] ? Item : never;

/** How `agent deploy --build` builds a service's image. Paths are absolute. */
export interface Build {
  /** A directory, or a URL that `dockerfile` is relative to. */
  readonly context: string;
  /** Without it, the builder looks in the context. */
  readonly dockerfile?: string | undefined;
  readonly target?: string | undefined;
  readonly network?: string | undefined;
  readonly platforms: readonly string[];
  readonly noCache: boolean;
  readonly pull: boolean;
  readonly args: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly dockerfileText?: string | undefined;
  readonly secrets?: readonly BuildSecret[];
  /** The variables of secrets that are left out. As in Compose, the Dockerfile decides whether it needs them. */
  readonly unsetVariables?: readonly string[];
  /** Each is a directory, a URL such as docker-image://NAME, or service:NAME. */
  readonly contexts?: Readonly<Record<string, string>>;
  readonly shmBytes?: number | undefined;
  /** The entries of these lists have the syntax of the flags of `docker buildx build`. */
  readonly ssh?: readonly string[];
  readonly cacheFrom?: readonly string[];
  readonly cacheTo?: readonly string[];
  readonly noCacheStages?: readonly string[];
  readonly extraHosts?: readonly string[];
  readonly ulimits?: readonly string[];
  readonly entitlements?: readonly string[];
  readonly tags?: readonly string[];
  /** Why the image cannot be built. A deploy that does not build it ignores this. */
  readonly problem?: string;
}

export type BuildSecret = { readonly id: string } & ({ readonly file: string } | { readonly value: string });

/** Where a service's image comes from. It concerns one deploy, and is no part of the spec. */
export interface ImageSource {
  readonly pull?: PullPolicy | undefined;
  readonly build?: Build | undefined;
  /** Builds without `--build` too. */
  readonly alwaysBuilds?: boolean;
}

/** A mount of a relative path. */
export interface LocalMount {
  readonly path: string;
  readonly volume: VolumeSpec;
  readonly origin: Origin;
}

/** The content of a stored file or directory, before it is packed. */
export interface StoredEntries extends Pick<StoredFile, "target" | "kind"> {
  readonly entries: readonly ArchiveEntry[];
  readonly origin: Origin;
}

/** Compose and Quadlet allow more characters than DNS and our units do. */
export function serviceNameOf(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(".", "-")
    .replace(/^[_-]+|[_-]+$/g, "");
}

export interface SpecWriter {
  readonly draft: Draft;
  readonly origin: Origin;
  warn(text: string): void;
  setSource(source: ImageSource): void;
  set<Path extends SpecPath>(field: Path, value: SpecFields[Path]): void;
  /** Appends to a list. */
  add<Path extends SpecPath>(field: Path, value: ItemAt<Path>): void;
  /** Appends to a list, unless it has the value. */
  addOnce<Path extends SpecPath>(field: Path, value: ItemAt<Path>): void;
  /** Puts the value in place of the first item that `matches`, or appends it. */
  replace<Path extends SpecPath>(
    field: Path,
    value: ItemAt<Path>,
    matches: (item: ItemAt<Path>) => boolean,
  ): void;
  /** Sets an environment variable of the container, replacing an earlier value. */
  setVariable(name: string, value: string): void;
}

/** No list of a spec is longer. Validation checks the limit of each. */
const listMax = 1024;

export class Draft {
  readonly name: string;
  readonly position: Position;
  readonly format: "unit" | "quadlet" | "compose";
  readonly problems: Problems;
  source: ImageSource = {};
  /** The rest is what relations.ts and local-files.ts turn into fields, once all services are read. */
  readonly localMounts: LocalMount[] = [];
  readonly anonymousVolumes: Omit<LocalMount, "path">[] = [];
  readonly tmpfsVolumes: { name: string; volume: VolumeSpec; options: string[]; origin: Origin }[] = [];
  /** Swarm gives each service its own, because their names contain that of the service. */
  readonly perServiceVolumes: Set<string> = new Set();
  readonly volumesFrom: { name: string; readOnly: boolean; origin: Origin }[] = [];
  readonly storedFiles: StoredEntries[] = [];
  /** The relative paths that are mounted read-only although the file does not say so. */
  readonly unwritablePaths: string[] = [];
  readonly fixedAddresses: { address: string; origin: Origin }[] = [];
  /** Set when only some services are deployed: a missing file is then a problem only if this service is one of them. */
  missingEnvFiles: { file: string; origin: Origin }[] | undefined;
  networkOf: { name: string; origin: Origin } | undefined;
  /** The file has `Route=none`. */
  ignoresProxyLabels = false;
  /** TCP ports. */
  readonly exposedPorts: number[] = [];
  /** The dependencies for which the file states `service_started`. */
  readonly startsAfter: string[] = [];
  defaultUser: string | undefined;
  /** Services with the same scope share the volumes of the same name. */
  volumeScope = "";
  /** These become part of the deploy's `application`. */
  readonly expectedData: { target: string; path: string }[] = [];
  readonly unsetValues: Omit<NonNullable<Application["unsetValues"]>[number], "service">[] = [];
  readonly secretValues = new Map<string, string>();
  readonly sharedNetworks: string[] = [];
  readonly #values = new Map<string, unknown>();
  readonly #origins = new Map<string, Origin>();

  constructor(name: string, position: Position, format: Draft["format"], problems: Problems) {
    this.name = format === "unit" ? name : serviceNameOf(name);
    this.position = position;
    this.format = format;
    this.problems = problems;
    if (this.name !== name.toLowerCase() && format !== "unit")
      this.at({ ...position, key: "name" }).add("aliases", name.toLowerCase());
  }

  shareNetwork(name: string): void {
    this.sharedNetworks.push(name);
    this.problems.note(`the network ${name} is shared with every project that names it`);
  }

  /** Whether a setting or a stored file has this IP address. */
  mentions(address: string): boolean {
    const files = this.storedFiles.flatMap(({ entries }) =>
      entries.map(({ data }) => Buffer.from(data, "base64").toString()),
    );
    const pattern = new RegExp(`(?<![\\d.])${address.replace(/\W/g, "\\$&")}(?!\\d)`);
    return [JSON.stringify(this.toJson()), ...files].some((text) => pattern.test(text));
  }

  /** Removes a field with all that it contains. */
  unset(field: SpecPath): void {
    for (const map of [this.#values, this.#origins])
      for (const known of map.keys()) if (`${known}.`.startsWith(`${field}.`)) map.delete(known);
  }

  /** Writes fields on behalf of one key of a file. */
  at(origin: Origin): SpecWriter {
    const put = (field: string, value: unknown, index = this.list(field).length): void => {
      const items = this.list(field);
      this.problems.spend(origin, "list entries");
      if (index >= listMax)
        throw fileError(origin, `${origin.key} gives the service more than ${listMax} entries; remove some`);
      items[index] = value;
      this.#values.set(field, items);
      this.#origins.set(`${field}.${index}`, origin);
    };
    const replace: SpecWriter["replace"] = (field, value, matches) => {
      const index = this.list<typeof value>(field).findIndex(matches);
      put(field, value, index < 0 ? undefined : index);
    };
    return {
      draft: this,
      origin,
      warn: (text) => this.problems.warn(origin, text),
      replace,
      addOnce: (field, value) => replace(field, value, (item) => isSame(item, value)),
      setSource: (source) => {
        this.source = { ...this.source, ...source };
      },
      set: (field, value) => {
        const earlier = this.#origins.get(field);
        if (earlier && JSON.stringify(this.get(field)) !== JSON.stringify(value))
          reject(`conflicts with ${earlier.key} in line ${earlier.line}; remove one of them`);
        this.#values.set(field, value);
        this.#origins.set(field, origin);
      },
      add: (field, value) => put(field, value),
      setVariable: (name, value) =>
        replace("container.environment", { name, value }, (each) => each.name === name),
    };
  }

  /** Moves the fields within one object to another. */
  move(from: keyof ServiceSpec, to: keyof ServiceSpec): void {
    for (const map of [this.#values, this.#origins] as Map<string, unknown>[])
      for (const [field, value] of [...map])
        if (field.startsWith(`${from}.`) && map.delete(field)) map.set(to + field.slice(from.length), value);
  }

  get(field: string): unknown {
    return this.#values.get(field);
  }

  list<Item>(field: string): Item[] {
    return (this.#values.get(field) ?? []) as Item[];
  }

  /** The key that set this field, or the value that contains it, or else its first part. */
  originOf(field: string): Origin | undefined {
    if (this.#origins.has(field)) return this.#origins.get(field);
    const origins = [...this.#origins];
    const found =
      origins.find(([known]) => `${field}.`.startsWith(`${known}.`)) ??
      origins.find(([known]) => known.startsWith(`${field}.`));
    return found?.[1];
  }

  /** The input of `checkedSpecs`, which fills in the defaults. */
  toJson(): Record<string, unknown> {
    const json: Record<string, unknown> = { name: this.name };
    for (const [field, value] of this.#values) {
      const [outer = "", inner] = field.split(".");
      json[outer] = inner === undefined ? value : { ...(json[outer] as object), [inner]: value };
    }
    return json;
  }
}

/** Most items differ in a number, such as a port, which is much faster to compare than their JSON. */
function isSame<Item>(one: Item, other: Item): boolean {
  if (typeof one !== "object") return one === other;
  for (const key in one)
    if (typeof one[key] !== "object" && one[key] !== (other as typeof one)![key]) return false;
  return JSON.stringify(one) === JSON.stringify(other);
}
