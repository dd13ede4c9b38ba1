/** Applies a host's containers-registries.conf(5), containers-auth.json(5) and containers-policy.json(5) to an image name. */
import { utf8 } from "../../../../base/bytes.ts";
import { type ImageName, isDigest, loginScope } from "../../../spec/model/image.ts";
import { ImageError } from "./errors.ts";

export interface Login {
  readonly username: string;
  readonly password: string;
}

export interface Endpoint {
  readonly registry: string;
  readonly repository: string;
  /** Allows any certificate, and plain HTTP. */
  readonly isInsecure: boolean;
}

interface Location {
  readonly location?: string;
  readonly insecure?: boolean;
  readonly "pull-from-mirror"?: string;
}

interface RegistryTable extends Location {
  readonly prefix?: string;
  readonly blocked?: boolean;
  readonly mirror?: readonly Location[];
  readonly "mirror-by-digest-only"?: boolean;
}

/** One parsed file. `registries` is the format's version 1. */
export interface RegistriesFile {
  readonly registry?: readonly RegistryTable[];
  readonly registries?: Readonly<Record<string, { readonly registries?: readonly string[] }>>;
}

function tablesOf({ registry = [], registries = {} }: RegistriesFile): RegistryTable[] {
  const listed = (kind: string): readonly string[] => registries[kind]?.registries ?? [];
  return [
    ...registry,
    ...listed("insecure").map((location) => ({ location, insecure: true })),
    ...listed("block").map((location) => ({ location, blocked: true })),
  ];
}

/** Throws for what podman rejects too. A misread table would skip a block, or send requests to the wrong host. */
export function assertWellFormed(file: RegistriesFile): void {
  const isAddress = (text: unknown = ""): boolean => typeof text === "string" && !/:\/\/|\s/.test(text);
  for (const { prefix, blocked = false, mirror = [], ...table } of tablesOf(file))
    for (const { location, insecure = false } of [table, ...mirror])
      if (
        mirror.some((each) => !each.location) ||
        ![prefix, location].every(isAddress) ||
        [blocked, insecure].some((flag) => typeof flag !== "boolean")
      )
        throw new TypeError("invalid registry table");
}

function isWithin(path: string, scope: string): boolean {
  if (scope.startsWith("*.")) return path.split("/")[0]!.replace(/:\d+$/, "").endsWith(scope.slice(1));
  return `${path}/`.startsWith(`${scope}/`);
}

/** The mirrors, then the registry itself. Later files override earlier ones. Throws `images.denied`. */
export function endpointsOf(name: ImageName, files: readonly RegistriesFile[]): Endpoint[] {
  const path = `${name.registry}/${name.repository}`;
  const prefixOf = ({ prefix, location }: RegistryTable): string =>
    (prefix || location || "").replace(/\/+$/, "");
  const matching = files.flatMap(tablesOf).filter((table) => isWithin(path, prefixOf(table)));
  const table = matching.sort((a, b) => prefixOf(a).length - prefixOf(b).length).at(-1) ?? {};
  if (table.blocked)
    throw new ImageError("images.denied", `${name.registry} is blocked in /etc/containers/registries.conf`);
  const prefix = prefixOf(table).startsWith("*.") ? name.registry : prefixOf(table);
  const endpointOf = ({ location, insecure }: Location): Endpoint => {
    const [registry = "", ...rest] = (
      location ? location.replace(/\/+$/, "") + path.slice(prefix.length) : path
    ).split("/");
    return { registry, repository: rest.join("/"), isInsecure: insecure === true };
  };
  const unsuitable = isDigest(name.reference) ? "tag-only" : "digest-only";
  const mirrors = (table.mirror ?? []).filter(
    (mirror) => (table["mirror-by-digest-only"] ? "digest-only" : mirror["pull-from-mirror"]) !== unsuitable,
  );
  return [...mirrors, table].map(endpointOf);
}

export interface AuthFile {
  readonly auths?: Readonly<
    Record<string, { readonly auth?: string; readonly identitytoken?: string } | null>
  >;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

/** Of the keys of logins, the longest that covers the repository. */
export function closestScope(
  keys: readonly string[],
  { registry, repository }: Endpoint,
): string | undefined {
  const matching = keys.filter((key) => isWithin(`${registry}/${repository}`, loginScope(key)));
  return matching.sort((a, b) => loginScope(a).length - loginScope(b).length).at(-1);
}

/** `podman` if only podman can use the login, because it comes from a credential helper or is an identity token. */
export function loginIn({ auths, credHelpers }: AuthFile, endpoint: Endpoint): Login | "podman" | null {
  if (Object.hasOwn(credHelpers ?? {}, endpoint.registry)) return "podman";
  const key = closestScope(Object.keys(auths ?? {}), endpoint);
  if (key === undefined) return null;
  const { auth, identitytoken } = auths![key] ?? {};
  const [, username, password] =
    /^([^:]*):(.*)$/s.exec(utf8.decode(Buffer.from(`${auth ?? ""}`, "base64"))) ?? [];
  return username === undefined || password === undefined || identitytoken
    ? "podman"
    : { username, password };
}

type Requirements = readonly { readonly type?: string }[];

export interface PolicyFile {
  readonly default?: Requirements;
  readonly transports?: { readonly docker?: Readonly<Record<string, Requirements>> };
}

/** False if the host wants signatures for the image, or rejects it. podman must then pull it under its own name. */
export function acceptsUnsigned({ registry, repository }: ImageName, policy: PolicyFile): boolean {
  const scopes = policy.transports?.docker ?? {};
  const withoutTag = (scope: string): string => scope.replace(/(\/[^:@]*)[:@][^/]*$/, "$1");
  const matching = Object.keys(scopes).filter(
    (scope) => scope === "" || isWithin(`${registry}/${repository}`, withoutTag(scope)),
  );
  const scope = matching.sort((a, b) => a.length - b.length).at(-1);
  const requirements = (scope === undefined ? policy.default : scopes[scope]) ?? [];
  return requirements.every(({ type }) => type === "insecureAcceptAnything");
}

export type Challenge = { scheme: "basic" } | { scheme: "bearer"; realm: string; service?: string };

/** Of a WWW-Authenticate header (RFC 9110, section 11.6.1). Bearer is preferred. */
export function parseChallenge(header: string): Challenge | null {
  const bearer = /(?:^|,)\s*bearer\s+(.*)/i.exec(header)?.[1];
  if (bearer === undefined) return /(?:^|,)\s*basic\b/i.test(header) ? { scheme: "basic" } : null;
  const parameter = (name: string): string | undefined => {
    const [, quoted, plain] =
      new RegExp(`(?:^|[,\\s])${name}=(?:"([^"]*)"|([^,\\s]*))`, "i").exec(bearer) ?? [];
    return quoted ?? plain;
  };
  const [realm, service] = [parameter("realm"), parameter("service")];
  return realm ? { scheme: "bearer", realm, ...(service && { service }) } : null;
}
