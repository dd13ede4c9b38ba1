/** The servers of the routes' backends: in the configuration file, and as changes through the runtime API. */
import { backendName, protectionComment, serverName } from "./names.ts";
import type { ProxyRoute } from "./state.ts";

/** By backend. */
export type WantedServers = ReadonlyMap<
  string,
  {
    readonly names: readonly string[];
    readonly isSticky: boolean;
    readonly protection: string | null;
    readonly primaryOnly?: true;
    readonly hold?: ProxyRoute["hold"];
  }
>;

/** By backend and server, whether the server is enabled. */
export type LoadedServers = ReadonlyMap<string, ReadonlyMap<string, boolean>>;

export function wantedServers(routes: readonly ProxyRoute[]): WantedServers {
  return new Map(
    routes.map(({ route, targets, primaryOnly, hold }) => {
      const names = targets
        .filter(({ address, port }) => /^\d{1,3}(\.\d{1,3}){3}$/.test(address) && Number.isInteger(port))
        .map((target) => serverName(target, route));
      return [
        backendName(route),
        {
          names: [...new Set(names)],
          isSticky: route.sticky === true,
          protection: protectionComment(route),
          ...(primaryOnly && { primaryOnly }),
          ...(hold && { hold }),
        },
      ];
    }),
  );
}

/**
 * Idle connections are closed before a replica would close them, because a request that crosses the replica's FIN cannot be retried.
 * Without `pool-max-conn`, HAProxy 2.6 reuses no connection to a server that was added at run time.
 */
function serverWords(name: string): string {
  const [address, port, h2c] = name.split(":");
  return `${name} ${address}:${port} pool-max-conn -1 pool-purge-delay 200ms${h2c ? " proto h2" : ""}`;
}

export function withServers(config: string, wanted: WantedServers): string {
  return config.replace(/^backend (\S+)\n/gm, (line, backend: string) =>
    (wanted.get(backend)?.names ?? []).reduce((text, name) => `${text}  server ${serverWords(name)}\n`, line),
  );
}

export function withoutServers(config: string): string {
  return config.replace(/^ {2}server \d.*\n/gm, "");
}

/** The backends of protected routes for which the configuration lacks that protection. */
export function unprotectedBackends(config: string, wanted: WantedServers): string[] {
  const comments = new Set(config.match(/(?<=^ {2})# protection \w+$/gm));
  return [...wanted].flatMap(([backend, { protection }]) =>
    protection && !comments.has(protection) ? backend : [],
  );
}

/** The backends of routes. */
export function backendsIn(config: string): string[] {
  return Array.from(config.matchAll(/^backend ([^A-Z]\S*)$/gm), (match) => match[1]!);
}

/** By backend. New servers are enabled first, so that a backend is never empty in between. A disabled server finishes its requests. */
export function serverCommands(loaded: LoadedServers, wanted: WantedServers): Map<string, string[]> {
  const changes = new Map<string, string[]>();
  for (const [backend, servers] of loaded) {
    const { names = [], isSticky = false, primaryOnly } = wanted.get(backend) ?? {};
    const missing = names.filter((name) => !servers.has(name));
    const commands = [
      ...missing.map((name) => `add server ${backend}/${serverWords(name)}`),
      // HAProxy 2.6 computes no cookie for an added server.
      ...(isSticky && missing.length > 0 ? [`enable dynamic-cookie backend ${backend}`] : []),
      ...names.filter((name) => !servers.get(name)).map((name) => `enable server ${backend}/${name}`),
      ...[...servers]
        .filter(([name, isEnabled]) => isEnabled && !names.includes(name))
        .flatMap(([name]) => [
          `disable server ${backend}/${name}`,
          ...(primaryOnly ? [`shutdown sessions server ${backend}/${name}`] : []),
        ]),
    ];
    if (commands.length > 0) changes.set(backend, commands);
  }
  return changes;
}

/** As BACKEND/SERVER. */
export function disabledServers(loaded: LoadedServers): string[] {
  return [...loaded].flatMap(([backend, servers]) =>
    [...servers].flatMap(([name, isEnabled]) => (isEnabled ? [] : `${backend}/${name}`)),
  );
}
