/** Specifiers: `%i` and its like, replaced when a unit is loaded (fleet.md 11.1). [X-Fleet] has rules of its own. */
import { utf8 } from "../../../../base/bytes.ts";
import { unitNameParts } from "../../../core/unit-name.ts";

/** What specifiers stand for on this machine. */
export interface SpecifierHost {
  readonly hostname: string;
  readonly machineId: string;
  readonly bootId: string;
  readonly kernelRelease: string;
  /** In systemd's words: x86-64, arm64 ... */
  readonly architecture: string;
  /** Of the manager, not of User=. */
  readonly user: {
    readonly name: string;
    readonly uid: number;
    readonly home: string;
    readonly shell: string;
  };
  readonly group: { readonly name: string; readonly gid: number };
  /** Fields of /etc/os-release. */
  readonly osRelease: Readonly<Record<string, string>>;
  /** Where unit files lie. */
  readonly unitDirectory: string;
}

/** Whose file is being read, and where. */
export interface LoadContext {
  readonly unit: string;
  readonly host: SpecifierHost;
}

/**
 * The text with its specifiers replaced, or null if one of them is unknown: then the whole setting does not count. A percent sign
 * before anything but a letter or a digit stands for itself.
 */
export function expandSpecifiers(text: string, context: LoadContext): string | null {
  if (!text.includes("%")) return text;
  const specifiers = specifiersOf(context);
  let known = true;
  const expanded = text.replace(/%([A-Za-z0-9%])/g, (_whole, letter: string) => {
    const value = specifiers[letter] ?? null;
    known &&= value !== null;
    return value ?? "";
  });
  return known ? expanded : null;
}

/** `a-b\x20c` is `a/b c`. Null if an escape is malformed. */
export function unescapeUnitName(text: string): string | null {
  if (/\\(?!x[0-9a-fA-F]{2})/.test(text)) return null;
  const bytes = utf8.encode(text.replaceAll("-", "/")).toString("latin1");
  const raw = bytes.replace(/\\x(..)/g, (_whole, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return utf8.decode(Buffer.from(raw, "latin1"));
}

/** The value of each letter. Null where the unit's name has a malformed escape. */
function specifiersOf({ unit, host }: LoadContext): Record<string, string | null | undefined> {
  const { name, prefix, instance } = unitNameParts(unit);
  const last = prefix.slice(prefix.lastIndexOf("-") + 1);
  const { user, group, osRelease } = host;
  return {
    "%": "%",
    n: unit,
    N: name,
    p: prefix,
    P: unescapeUnitName(prefix),
    i: instance ?? "",
    I: unescapeUnitName(instance ?? ""),
    j: last,
    J: unescapeUnitName(last),
    f: pathOf(instance ?? prefix),
    H: host.hostname,
    l: host.hostname.split(".")[0],
    q: host.hostname,
    m: host.machineId,
    b: host.bootId,
    v: host.kernelRelease,
    a: host.architecture,
    u: user.name,
    U: String(user.uid),
    h: user.home,
    s: user.shell,
    g: group.name,
    G: String(group.gid),
    o: osRelease.ID ?? "",
    w: osRelease.VERSION_ID ?? "",
    W: osRelease.VARIANT_ID ?? "",
    B: osRelease.BUILD_ID ?? "",
    A: osRelease.IMAGE_VERSION ?? "",
    M: osRelease.IMAGE_ID ?? "",
    t: "/run",
    S: "/var/lib",
    C: "/var/cache",
    L: "/var/log",
    E: "/etc",
    T: "/tmp",
    V: "/var/tmp",
    d: `/run/credentials/${unit}`,
    Y: host.unitDirectory,
    y: `${host.unitDirectory}/${unit}`,
  };
}

/** The path that a name escapes: `var-lib` is `/var/lib`, `-` is `/`. */
function pathOf(escaped: string): string | null {
  const path = escaped === "-" ? "/" : unescapeUnitName(escaped);
  return path === null || path.startsWith("/") ? path : `/${path}`;
}
