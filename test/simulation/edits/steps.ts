/** What a user does to an application, as plain data that can be printed, minimized and replayed. */

export type Sharing = "shared" | "per-replica";

export interface Mount {
  /** The name of a volume, or an absolute host path. */
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
}

export interface Service {
  readonly name: string;
  readonly isJob: boolean;
  readonly replicas: number;
  readonly mounts: readonly Mount[];
  readonly dependsOn: readonly string[];
  /** Changes the service without changing its mounts. */
  readonly release: number;
  /** The program exits with an error before it touches a directory. */
  readonly isBroken: boolean;
  /** The program exits with status 0, although it is no job. */
  readonly isOneShot?: boolean;
  readonly profile?: string;
  readonly hasPrimary?: boolean;
  /** Its image declares `imageVolumePath` with VOLUME. */
  readonly hasImageVolume?: boolean;
  /** Its file has `imageVolumePath` in CachePaths. */
  readonly hasCache?: boolean;
  /** The host port that it publishes. */
  readonly port?: number;
  /** It mounts the cluster's only secret. */
  readonly hasSecret?: boolean;
}

export interface ComposeFile {
  readonly directory: string;
  readonly project: string | null;
  readonly services: readonly Service[];
  readonly sharing: Readonly<Record<string, Sharing>>;
  /** The active profile. */
  readonly profile?: string;
}

/** `service` is a full name, and `volume` an ID. */
export type Command = Action & {
  /** The user's word that data may stay unused: --start-empty or --leave-data. */
  readonly leavesData?: boolean;
};

type Action =
  | { readonly type: "deploy"; readonly file: ComposeFile; readonly prune: boolean }
  | { readonly type: "scale"; readonly service: string; readonly replicas: number }
  | { readonly type: "rollback" | "restart"; readonly service: string; readonly keepsSecrets?: boolean }
  | { readonly type: "secret update" }
  | { readonly type: "remove"; readonly services: readonly string[] }
  | { readonly type: "move"; readonly volume: string; readonly to?: string }
  | { readonly type: "restore"; readonly volume: string; readonly copy: number | "backup" | null }
  | { readonly type: "backup"; readonly volume: string }
  | {
      readonly type: `project ${"stop" | "start" | "rollback" | "remove"}`;
      readonly project: string;
      readonly deletesVolumes?: boolean;
      readonly keepsSecrets?: boolean;
    }
  | { readonly type: "drain" | "undrain"; readonly host: string; readonly movesVolumes?: boolean };

export interface Fault {
  readonly type: "power loss" | "partition" | "slow stops" | "leader change";
  readonly host: string;
  /** From the start of the command. It is negative for a fault that begins earlier. */
  readonly afterMs: number;
  readonly forMs: number;
  /** In place of `afterMs`, the leader changes after this many writes to the store. */
  readonly afterWrites?: number;
}

/** The client is killed while it follows the command. */
export interface Interruption {
  /** What the user does at that moment. A stop, a start or a removal is also repeated after its cancellation. */
  readonly next?: "repeat" | "cancel" | "update the secret";
  readonly afterMs: number;
}

export interface Step {
  readonly command: Command;
  readonly fault?: Fault;
  readonly interruption?: Interruption;
}

export const imageVolumePath = "/b";
export const secretName = "key";

export const projectOf = (service: string): string => service.split(".")[1] ?? "default";

export function activePart(file: ComposeFile): ComposeFile {
  return { ...file, services: file.services.filter(({ profile }) => !profile || profile === file.profile) };
}

export const scales = (type: Command["type"]): boolean =>
  ["scale", "project stop", "project start"].includes(type);

export const isPath = (source: string): boolean => source.startsWith("/");

export const writes = ({ mounts }: Pick<Service, "mounts">, source: string): boolean =>
  mounts.some((mount) => mount.source === source && !mount.readOnly);

export const mountText = ({ source, target, readOnly }: Mount): string =>
  `${source}:${target}${readOnly ? ":ro" : ""}`;

/** How a driver runs a service. */
export interface Program {
  readonly keys: (service: Service, project: string | null) => string;
  readonly settings: readonly string[];
  readonly mounts: readonly string[];
}

export function composeText({ project, services, sharing }: ComposeFile, program: Program): string {
  const lines = [...(project ? [`name: ${project}`] : []), "services:"];
  for (const service of services) {
    const { name, isJob, replicas, dependsOn, profile, port, hasPrimary } = service;
    const withSharing = (mount: Mount): string => {
      const kind = isPath(mount.source) && sharing[mount.source];
      return kind ? `"${mountText(mount)}${mount.readOnly ? "," : ":"}sharing=${kind}"` : mountText(mount);
    };
    const mounts = [...service.mounts.map(withSharing), ...program.mounts];
    const settings = isJob ? ["Mode: job"] : [...program.settings];
    if (hasPrimary) settings.push("Primary: tcp 80", "HealthyFor: 1s");
    if (service.hasCache) settings.push(`CachePaths: ${imageVolumePath}`);
    const keys = [program.keys(service, project)];
    if (mounts.length > 0) keys.push(`volumes: [${mounts.join(", ")}]`);
    if (replicas !== 1) keys.push(`scale: ${replicas}`);
    if (dependsOn.length > 0) keys.push(`depends_on: [${dependsOn.join(", ")}]`);
    if (profile) keys.push(`profiles: [${profile}]`);
    if (port) keys.push(`ports: ["${port}:80"]`);
    if (service.hasSecret) keys.push(`secrets: [${secretName}]`);
    if (settings.length > 0) keys.push(`x-argosy: {${settings.join(", ")}}`);
    lines.push(`  ${name}: {${keys.join(", ")}}`);
  }
  const volumes = sourcesOf(services)
    .filter((source) => !isPath(source))
    .map((name) => `${name}: {${sharing[name] ? `x-argosy: {Sharing: ${sharing[name]}}` : ""}}`);
  if (volumes.length > 0) lines.push(`volumes: {${volumes.join(", ")}}`);
  if (services.some(({ hasSecret }) => hasSecret)) lines.push(`secrets: {${secretName}: {external: true}}`);
  return `${lines.join("\n")}\n`;
}

export function sourcesOf(services: readonly Service[]): string[] {
  return [...new Set(services.flatMap(({ mounts }) => mounts.map(({ source }) => source)))];
}

export function withoutService(file: ComposeFile, name: string): ComposeFile {
  const services = file.services
    .filter((each) => each.name !== name)
    .map((each) => ({ ...each, dependsOn: each.dependsOn.filter((other) => other !== name) }));
  return { ...file, services };
}

/** A bare name could also mean the service of another project. */
export const exact = (name: string): string => name.replace(/^[^./:]+(?=$|[/:])/, "$&.default");

export function commandLine(command: Command): string {
  if (!command.leavesData) return plainLine(command);
  return `${plainLine(command)} ${command.type === "scale" ? "--leave-data" : "--start-empty"}`;
}

function plainLine(command: Command): string {
  const keep = "keepsSecrets" in command && command.keepsSecrets ? " --keep-secrets" : "";
  switch (command.type) {
    case "secret update":
      return `agent secret update ${secretName}`;
    case "deploy":
      return `agent deploy ${command.file.directory}/compose.yaml${command.prune ? " --prune" : ""}${command.file.profile ? ` --profile ${command.file.profile}` : ""}`;
    case "scale":
      return `agent service scale ${exact(command.service)} ${command.replicas}`;
    case "rollback":
    case "restart":
      return `agent service ${command.type} ${exact(command.service)}${keep}`;
    case "remove":
      return `agent service remove ${command.services.map(exact).join(" ")}`;
    case "move":
      return `agent volume move ${command.volume}${command.to ? ` --to ${command.to}` : ""}`;
    case "backup":
      return `agent volume backup ${command.volume}`;
    case "restore":
      if (command.copy === "backup") return `agent volume restore ${command.volume}`;
      return `agent volume restore ${command.volume} ${command.copy === null ? "--empty" : `--copy ${command.copy}`}`;
    case "drain":
    case "undrain":
      return `agent machine ${command.type} ${command.host}${command.movesVolumes ? " --move-volumes" : ""}`;
    default:
      return `agent ${command.type} ${command.project}${command.deletesVolumes ? " --volumes" : ""}${keep}`;
  }
}
