/** Chooses the options for ssh. Its command line overrides the user's configuration, so a default is passed only for an unset option. */

/** The output of `ssh -G`, by lower-case keyword. Empty if ssh did not print it. */
export type SshConfig = ReadonlyMap<string, string>;

export interface SshFacts {
  readonly config: SshConfig;
  /** The configuration as read through `probeFile`. */
  readonly probe: SshConfig;
  /** A master connection listens on the user's own ControlPath. */
  readonly hasMaster: boolean;
  /** For a master connection of ours. Null on Windows, and without a private directory. */
  readonly controlPath: string | null;
  /** Setup tolerates a slow host, and its login ends with it. An API call moves on to another server, and leaves its login open. */
  readonly purpose: "setup" | "api";
  readonly mayPrompt: boolean;
}

export interface SshSettings {
  readonly words: readonly string[];
  /** The owner of the master connection through which ssh processes share a login. Null if each process logs in. */
  readonly master: "user" | "argosy" | null;
  readonly loginMs: number;
}

const unset = "4242";
const defaults = { setup: { connect: 30, alive: 15 }, api: { connect: 8, alive: 4 } };
/** Beyond the connect timeout. sshd allows 120 s for a passphrase, a host key or an approval in the browser. */
const authenticationSeconds = { terminal: 120, batch: 12 };

/** `ssh -G` prints the same for an option that is off and one that is unset. This file tells them apart, because the first value wins. */
export const probeFile = (home: string): string => `Include "${home}/.ssh/config" /etc/ssh/ssh_config
Host *
ControlMaster auto
ControlPath ${unset}
ControlPersist ${unset}
ServerAliveInterval ${unset}
`;

export function parseSshConfig(output: string): SshConfig {
  return new Map([...output.matchAll(/^(\w+) (.*)$/gm)].map(([, keyword, value]) => [keyword!, value!]));
}

/** True if the user's configuration starts a master connection that outlives its first session. */
export function startsMaster(config: SshConfig): boolean {
  return (
    config.has("controlpath") &&
    ["auto", "autoask"].includes(config.get("controlmaster") ?? "") &&
    config.get("controlpersist") !== "no"
  );
}

export function sshSettings(facts: SshFacts): SshSettings {
  const { config, probe, purpose, mayPrompt } = facts;
  const master = masterOf(facts);
  // The time that the user takes to log in to a proxy counts against this timeout.
  const connectDefault = proxyMayPrompt(facts) ? authenticationSeconds.terminal : defaults[purpose].connect;
  const connectSeconds = Number(config.get("connecttimeout")) || connectDefault;
  const attempts = Number(config.get("connectionattempts")) || 1;
  // Debian's default in batch mode is 300.
  const isAliveUnset =
    ["0", "300"].includes(config.get("serveraliveinterval") ?? "0") &&
    (probe.get("serveraliveinterval") ?? unset) === unset;
  const options = [
    ...sharingOptions(master, facts),
    ...((config.get("connecttimeout") ?? "none") === "none" ? [`ConnectTimeout=${connectDefault}`] : []),
    ...(isAliveUnset ? [`ServerAliveInterval=${defaults[purpose].alive}`] : []),
    ...(mayPrompt ? [] : ["BatchMode=yes"]),
    // These are meant for interactive sessions, and would corrupt the data.
    "RequestTTY=no",
    "RemoteCommand=none",
    "PermitLocalCommand=no",
  ];
  return {
    words: options.flatMap((option) => ["-o", option]),
    master,
    loginMs: (connectSeconds * attempts + authenticationSeconds[mayPrompt ? "terminal" : "batch"]) * 1000,
  };
}

function proxyMayPrompt({ config, mayPrompt }: SshFacts): boolean {
  return mayPrompt && (config.has("proxycommand") || config.has("proxyjump"));
}

function masterOf(facts: SshFacts): SshSettings["master"] {
  const { config, probe, hasMaster, controlPath, purpose } = facts;
  if (config.has("controlpath")) return hasMaster || startsMaster(config) ? "user" : null;
  // With ControlPersist, ssh discards what a proxy prints. A Ctrl-C in the first command would also end the proxy for all others.
  if (purpose === "api" && proxyMayPrompt(facts)) return null;
  return controlPath !== null && (probe.size === 0 || startsMaster(probe)) ? "argosy" : null;
}

function sharingOptions(master: SshSettings["master"], { config, controlPath, purpose }: SshFacts): string[] {
  if (master === "user") return [];
  // As a master, this ssh would take the user's later sessions with it when the command ends.
  if (master === null) return ["ControlPath=none"];
  const options = ["ControlMaster=auto", `ControlPath=${controlPath}`];
  if (purpose === "setup") return [...options, "ControlPersist=no"];
  return (config.get("controlpersist") ?? "no") === "no" ? [...options, "ControlPersist=60"] : options;
}
