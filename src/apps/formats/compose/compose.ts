/** A Compose file (compose-spec.io): its top level, and the rules that span services. */
import { statSync } from "node:fs";
import { basename, resolve } from "node:path";
import { isNamedVolume, type VolumeSpec } from "../../spec/spec.ts";
import { Draft } from "../draft.ts";
import { readComposeEnvFile } from "../env-files.ts";
import type { Variables } from "../interpolate.ts";
import { fileError, type Problems, reject } from "../problems.ts";
import { pathFrom } from "../text-files.ts";
import { boolean, choice } from "../values.ts";
import { type Project, readService } from "./service.ts";
import { ComposeValue } from "./value.ts";
import { parseYaml } from "./yaml.ts";

export interface ComposeSource {
  readonly file: string;
  readonly text: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Replaces the .env beside the file. */
  readonly envFile?: string | undefined;
}

export function readComposeServices(source: ComposeSource, problems: Problems): Draft[] {
  const { file, text } = source;
  const tree = parseYaml(file, text);
  if (!(tree.value instanceof Map) || !tree.value.has("services"))
    throw fileError({ file, line: tree.line }, "a Compose file needs the top-level key services");
  const project: Project = {
    name: basename(resolve(file, "..")),
    volumes: new Set(),
    secrets: new Map(),
    awaitedJobs: [],
  };
  const drafts: Draft[] = [];
  new ComposeValue(tree, "", { file, problems, variables: variablesOf(source) }).readKeys({
    // The specification defines `version` as informative. Services are not grouped into projects.
    version: (value) => value.text(),
    name: (value) => {
      project.name = value.text();
    },
    volumes: (volumes) => {
      for (const [name, volume] of volumes.entries()) {
        project.volumes.add(name);
        volume.attempt(() => volume.readKeys({ driver: (driver) => choice("local")(driver.text()) }));
      }
    },
    secrets: (secrets) => {
      for (const [name, secret] of secrets.entries()) {
        project.secrets.set(name, name);
        secret.attempt(() => project.secrets.set(name, clusterSecret(name, secret)));
      }
    },
    services: (services) => {
      if (services.entries().size === 0) reject("no service is defined");
      for (const [name, service] of services.entries()) {
        const draft = new Draft(name, service.origin);
        service.attempt(() => readService(service, draft, project));
        drafts.push(draft);
      }
    },
  });
  for (const { name, origin } of project.awaitedJobs) {
    if (drafts.some((draft) => draft.name === name && draft.get("mode") !== "job"))
      problems.add(origin, `${origin.key}: ${name} never completes; give it deploy.mode: replicated-job`);
  }
  shareVolumes(drafts);
  return drafts;
}

/** The environment takes precedence over the file. */
function variablesOf({ file, environment, envFile }: ComposeSource): Variables {
  const outer: Variables = (name) => (Object.hasOwn(environment, name) ? environment[name] : undefined);
  const path = envFile ?? pathFrom(file, ".env");
  // Python projects often have a directory of this name.
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory();
  const fromFile = isDirectory ? null : readComposeEnvFile(path, outer);
  if (!fromFile && envFile !== undefined) throw fileError({ file: envFile, line: null }, "no such file");
  return (name) => outer(name) ?? fromFile?.get(name);
}

function clusterSecret(key: string, secret: ComposeValue): string {
  const { name, external, file, environment } = secret.fields("name", "external", "file", "environment");
  const stored = name?.text() ?? key;
  const create = `agent secret create ${stored}`;
  const remedy = (command: string): string => `run "${command}" and write external: true`;
  if (file)
    reject(`file is not supported; ${remedy(`${create} < ${pathFrom(file.origin.file, file.text())}`)}`);
  if (environment)
    reject(`environment is not supported; ${remedy(`printf %s "$${environment.text()}" | ${create}`)}`);
  if (!external || !boolean(external.text())) reject(`only cluster secrets are supported; ${remedy(create)}`);
  return stored;
}

/** The owner of a volume that several services mount is the first that writes to it. The leader keeps an existing volume's owner. */
function shareVolumes(drafts: readonly Draft[]): void {
  const uses = drafts.flatMap((draft) =>
    draft.list<VolumeSpec>("volumes").map((mount, index) => ({ draft, mount, index })),
  );
  const named = uses.filter(({ mount }) => isNamedVolume(mount) && mount.owner === undefined);
  for (const users of Map.groupBy(named, ({ mount }) => mount.source).values()) {
    if (new Set(users.map(({ draft }) => draft)).size < 2) continue;
    const owner = (users.find(({ mount }) => !mount.readOnly) ?? users[0]!).draft.name;
    for (const { draft, mount, index } of users)
      draft.list<VolumeSpec>("volumes")[index] = { ...mount, owner };
  }
}
