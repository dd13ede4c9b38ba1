/** What a deploy says about its files as a whole. The leader uses it to choose the project, and to tell applications apart. */

import { isProjectName } from "../../../cluster/trust/core/project-patterns.ts";
import { absolutePath } from "./container.ts";
import { choice, flag, integer, type JsonSchema, list, object, text, type ValueOf } from "./field.ts";
import { composeNameOf, secretName } from "./names.ts";
import { noteIdsMax } from "./notes.ts";
import { route, routeLimits } from "./route.ts";
import { networkName, type ServiceSpec, serviceName, standbySetting } from "./spec.ts";

export const fileLimits = {
  /** Of one mounted file or directory: compressed, uncompressed, and in files. */
  storedBytes: 2 ** 20,
  bytes: 8 * 2 ** 20,
  entries: 2000,
  /** Of all those of one deploy, compressed. */
  deployBytes: 8 * 2 ** 20,
} as const;

export const lifetimeMsMax: number = 365 * 86_400_000;
export const inputFilesMax = 64;
const listMax = 1000;
const unsetValuesMax = 20_000;
const base64 = text(/^[A-Za-z0-9+/=]*$/, "base64", "czNjcmV0");
const releaseText = text(/^[^\p{Cc}]{0,200}$/u, "one line of at most 200 characters", "Add invoices");
const line = text(/^[^\p{Cc}]{0,1024}$/u, "one line", "shop");

const origin = object({
  commit: object({
    id: text(/^[0-9a-f]{40,64}$/, "a git commit", "3f2a9c1".padEnd(40, "0")),
    subject: releaseText.default(""),
    isDirty: flag.default(false).describe("The files had uncommitted changes"),
  }).optional(),
  message: releaseText.optional(),
});

const inputFile = object({
  name: line.describe("Relative to the project directory"),
  path: line.describe("On the client"),
});

const application = object({
  project: line
    .refine((name, parent) => (isProjectName(name) ? name : parent.fail("has an invalid project name")))
    .optional(),
  otherNames: list(line, listMax)
    .optional()
    .describe(
      "The names of files that disagree, and so have no `project`. One without a name counts as `default`.",
    ),
  explicit: flag.optional().describe("The project was named with -p"),
  compose: flag.optional().describe("The services come from a Compose file"),
  source: line.default("").describe("Identifies the machine and the place of the files"),
  directory: line
    .default("")
    .describe(
      "The last part of the files' directory. It names the project of a Compose file without a `project`.",
    ),
  path: line.optional().describe("The first Compose file on the client, or the directory of other files"),
  inputs: object({
    files: list(inputFile, inputFilesMax).describe("The Compose files and the env files"),
    namesProject: flag
      .optional()
      .describe("`project` comes from an --env-file, so the same files may run as other projects"),
    mayDrop: flag.optional().describe("Confirms that files of the project's last deploy are missing"),
  }).optional(),
  profiles: list(line, 32).optional().describe("The active profiles"),
  readsStandby: flag
    .optional()
    .describe("A spec without `standby` is meant to have none. Otherwise it keeps the one that it has."),
  standby: standbySetting
    .optional()
    .describe("The file's Standby if no spec has it. It applies to the volumes for an image's VOLUME."),
  removesStandby: flag.optional().describe("The file has Standby: off, without which no standby is removed"),
  services: list(serviceName, listMax).describe("All that the files define, also in inactive profiles"),
  sharedNetworks: list(networkName, listMax).describe("Networks that do not get the project's prefix"),
  expectedData: list(object({ service: serviceName, target: absolutePath, path: line }), listMax).describe(
    "Volumes that must exist already, each with the client's directory that has its data",
  ),
  unsetValues: list(
    object({
      service: serviceName,
      field: choice("environment", "command", "entrypoint"),
      name: line.optional(),
      variable: line,
      isOptional: flag.optional(),
    }),
    unsetValuesMax,
  )
    .optional()
    .describe(
      "The values that lack a variable which is not set. The deploy is refused if a live one would change.",
    ),
  secrets: list(object({ name: secretName, value: base64 }), listMax).describe(
    "Created or updated by the deploy",
  ),
  contents: list(base64, listMax).describe("Archives, which `files[].content` counts from 1"),
  labelRoutes: list(object({ service: serviceName, routes: list(route, routeLimits.perService) }), listMax)
    .optional()
    .describe("From Traefik and Caddy labels. They are left out, with a note, where the ingress cannot run."),
  replace: flag.optional().describe("Updates services that may belong to another application"),
  startEmpty: flag
    .optional()
    .describe("Creates the volumes of `expectedData`, and lets data that is in use stay unmounted"),
  only: list(serviceName, listMax)
    .optional()
    .describe("Changes only these services, and their dependencies that are not deployed"),
  keepsCount: flag
    .optional()
    .describe("The services of `only` keep their number of replicas, which is 0 for a new one"),
  sharesHosts: flag
    .optional()
    .describe("Allows routes of which a deployer's service in another project would receive a part"),
  lifetimeMs: integer(0, lifetimeMsMax, "at most 365 days")
    .optional()
    .describe("Removes the project with its data this long after its last deploy. 0 ends the lifetime."),
  confirm: line.optional().describe("The project's name, if it exists and gets its first `lifetimeMs`"),
  prune: flag.optional().describe("Removes the `orphans` once the rollout has succeeded"),
  release: origin.optional().describe("Recorded with the project's release"),
  keepsBuilds: flag
    .optional()
    .describe("The `pull` policy `always` does not follow the tags that builds have moved"),
  imagesFrom: line.optional().describe("A project whose deployed images the services get"),
  noteIds: list(integer(0, 2 ** 32 - 1, "a checksum"), noteIdsMax)
    .optional()
    .describe("Of the notes about the files. The response says which ones an earlier deploy had."),
  builtServices: list(serviceName, listMax)
    .optional()
    .describe("With `imagesFrom`, the services whose images the files build"),
});

export type InputFile = ValueOf<typeof inputFile>;

export type ReleaseOrigin = ValueOf<typeof origin>;

export const releaseOriginSchema: JsonSchema = origin.definition.schema("request");

/** Throws `services.invalid`. */
export function readReleaseOrigin(json: unknown): ReleaseOrigin {
  return origin.parse(json, "deploy", "release");
}

export type Application = ValueOf<typeof application>;

export const applicationSchema: JsonSchema = application.definition.schema("request");

/** Throws `services.invalid`. */
export function readApplication(json: unknown): Application {
  return application.parse(json, "deploy", "application");
}

export type ProjectNames = Pick<Application, "project" | "compose" | "otherNames" | "directory">;

/** The project that the leader chooses, unless the services are in the default project or a grant says otherwise. */
export function likelyProject({ project, compose, otherNames, directory }: ProjectNames): string | undefined {
  if (project !== undefined || !compose || otherNames) return project;
  return isProjectName(composeNameOf(directory)) ? composeNameOf(directory) : undefined;
}

/** The named services, and those that they need. The search leaves out one that `isRunning`, and stops there unless it is a job. */
export function withDependencies(
  names: readonly string[],
  specs: readonly ServiceSpec[],
  isRunning: (name: string) => boolean = () => false,
): ServiceSpec[] {
  const wanted = new Set(names);
  const isSelected = (name: string): boolean => names.includes(name) || !isRunning(name);
  for (const name of wanted) {
    const spec = specs.find((each) => each.name === name);
    if (spec && (isSelected(name) || spec.mode === "job"))
      for (const next of spec.dependsOn) wanted.add(next);
  }
  return specs.filter(({ name }) => wanted.has(name) && isSelected(name));
}

/** An archive is a gzipped JSON list of these, with each directory before its contents. */
export interface ArchiveEntry {
  /** Relative. Empty for the mounted file or directory itself. */
  readonly path: string;
  readonly type: "file" | "directory" | "link";
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** A file's content in base64, or a link's target. */
  readonly data: string;
}

/** True if each entry is new and lies in a directory of the archive, so that unpacking cannot leave the root. */
export function isArchive(value: unknown): value is ArchiveEntry[] {
  if (!Array.isArray(value) || value.length === 0 || value.length > fileLimits.entries) return false;
  const types = new Map<string, unknown>();
  return value.every((entry: Partial<ArchiveEntry> | null) => {
    const { path, type = "", mode, uid, gid, data } = entry ?? {};
    if (typeof path !== "string" || typeof data !== "string" || types.has(path)) return false;
    if (![mode, uid, gid].every(Number.isSafeInteger) || !["file", "directory", "link"].includes(type))
      return false;
    types.set(path, type);
    if (path === "") return type !== "link";
    const parts = path.split("/");
    return (
      !parts.some((part) => /^\.{0,2}$/.test(part)) && types.get(parts.slice(0, -1).join("/")) === "directory"
    );
  });
}
