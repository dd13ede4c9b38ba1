/**
 * Which services are members of one database (replica-set.ts). ReplicaSet= decides. Without it, services with the same image and a
 * volume each are members only if their settings show that they belong together:
 *
 * - One names the other in a setting for peers, such as `--join=db1`, or each names the other.
 * - Both have the same cluster setting, such as `--replSet rs0`.
 * - At least three differ only in a number, such as `mongo1` to `mongo3`. Their peers are often in a file, or set by a command later.
 */
import {
  dataMountsOf,
  isReplicated,
  keepsData,
  sharesVolume,
  writtenVolumesOf,
} from "../../../../spec/model/mounts.ts";
import { localName } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { isSameName } from "../../../../spec/model/volumes.ts";

/** What the settings of a service say about its cluster. */
interface Evidence {
  readonly service: string;
  /** The names under which others reach it. */
  readonly names: readonly string[];
  /** The words of all its settings, and of those for peers. */
  readonly words: ReadonlySet<string>;
  readonly peerWords: ReadonlySet<string>;
  readonly clusterSettings: readonly string[];
  /** The name without its number, if it has one. */
  readonly series: string | undefined;
  readonly database: string | undefined;
}

const peerSetting =
  /join|peer|seed|cluster|member|replica|slave|master|mserver|primary|leader|quorum|voter|discovery|gcomm|nodes|servers|routes/i;
const clusterSetting =
  /(?:repl(?:ica)?[_-]?set(?:[_-]?name)?|cluster[._-]?(?:name|id|token|enabled)|patroni_scope|zookeeper[._]connect|quorum[._]voters|group[_-]name)[= ]+(?!no\b|false\b)[^\s-]\S*/gi;
/** The variables with which the official images name the database that they create. */
const databaseVariables = ["POSTGRES_DB", "MYSQL_DATABASE", "MARIADB_DATABASE", "MONGO_INITDB_DATABASE"];
/** Fewer members have no majority to lose. */
const seriesMin = 3;

/** Without Primary=, a higher Parallelism= says that the replicas do not depend on each other. */
export function hasMembers(spec: ServiceSpec): boolean {
  if (spec.mode !== "service" || spec.replicas === "all") return false;
  if (isReplicated(spec)) return true;
  return keepsData(spec) && (spec.replicas <= 1 || (!sharesVolume(spec) && spec.rollout.parallelism === 1));
}

/** The services of `specs` that form one database with `spec`. `specs` may have several versions of a service. */
export function siblingNames(spec: ServiceSpec, specs: readonly ServiceSpec[]): string[] {
  const candidates = specs.filter((other) => mayBeSiblings(spec, other));
  if (spec.replicaSet || candidates.length === 0) return [...new Set(candidates.map(({ name }) => name))];
  const all = [spec, ...candidates].map(evidenceOf);
  // Two standbys may name only their primary, so the members of a member count too.
  const members = new Set(all.slice(0, 1));
  for (const member of members) {
    const series = all.filter((other) => isSameSeries(member, other));
    const isNumbered = new Set(series.map(({ service }) => service)).size >= seriesMin;
    for (const other of all)
      if (belongTogether(member, other) || (isNumbered && series.includes(other))) members.add(other);
  }
  const found = all.filter((each) => members.has(each) && each.service !== spec.name);
  return [...new Set(found.map(({ service }) => service))];
}

function mayBeSiblings(one: ServiceSpec, other: ServiceSpec): boolean {
  if (one.name === other.name) return false;
  if (one.replicaSet || other.replicaSet) return one.replicaSet === other.replicaSet;
  if (!one.container || one.container.image !== other.container?.image) return false;
  // A service with a primary is a whole database.
  const arePlain = [one, other].every((spec) => hasMembers(spec) && !spec.primary);
  return arePlain && hasOwnVolume(one, other) && hasOwnVolume(other, one);
}

function hasOwnVolume(spec: ServiceSpec, beside: ServiceSpec): boolean {
  return dataMountsOf(spec).some(
    (mount) =>
      writtenVolumesOf(spec).some((each) => isSameName(each, mount)) &&
      !dataMountsOf(beside).some((each) => isSameName(each, mount)),
  );
}

function evidenceOf({ name, container, aliases = [], networks = [] }: ServiceSpec): Evidence {
  const { entrypoint, command, environment } = container!;
  const commandLine = [...(entrypoint ?? []), ...(command ?? [])].join(" ");
  const settings = [
    ...commandLine.split(/ (?=--?\w)/),
    ...environment.map((each) => `${each.name}=${each.value}`),
  ];
  const local = localName(name);
  return {
    service: name,
    names: [local, ...aliases, ...networks.flatMap((network) => network.aliases ?? [])],
    words: wordsIn(settings),
    peerWords: wordsIn(settings.filter((setting) => peerSetting.test(setting))),
    clusterSettings: settings.flatMap((setting) => setting.match(clusterSetting) ?? []),
    series: /\d/.test(local) ? local.replace(/\d+/g, "#") : undefined,
    database: environment.find((each) => databaseVariables.includes(each.name))?.value,
  };
}

/** A full host name counts, and so does each of its labels. The scheme of a URL, such as `redis://`, names no service. */
function wordsIn(settings: readonly string[]): Set<string> {
  const words = settings.flatMap((setting) => setting.toLowerCase().match(/[\w.-]+(?::\/\/)?/g) ?? []);
  return new Set(words.flatMap((word) => [word, ...word.split(".")]));
}

function belongTogether(one: Evidence, other: Evidence): boolean {
  const isIn = (words: ReadonlySet<string>, { names }: Evidence): boolean =>
    names.some((name) => words.has(name));
  if (isIn(one.peerWords, other) || isIn(other.peerWords, one)) return true;
  if (isIn(one.words, other) && isIn(other.words, one)) return true;
  return one.clusterSettings.some((setting) => other.clusterSettings.includes(setting));
}

function isSameSeries(one: Evidence, other: Evidence): boolean {
  const haveOwnDatabases = Boolean(one.database && other.database) && one.database !== other.database;
  return one.series !== undefined && one.series === other.series && !haveOwnDatabases;
}
