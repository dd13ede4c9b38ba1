/** Connects the log streams to this host's unit driver and to the other hosts. It is loaded at the first request for logs. */

import { isHostUnit, JournalReader } from "./journal.ts";
import { LogFilesReader } from "./log-files.ts";
import type { OpenLogReader } from "./ports.ts";
import { LogStreams, type LogStreamsModules } from "./streams.ts";
import { embeddedOptions, usesSystemd } from "../../replicas/host/open-driver.ts";
import { serviceNames } from "../../services/core/catalog.ts";
import { AgentError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Scope } from "../../../base/scope.ts";
import type { AgentConfig } from "../../../config/config.ts";
import { Commands } from "../../../host/command/commands.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import type { Security } from "../../../trust/security.ts";
import type { PassHolder } from "../../../units/shell/ports.ts";
import type { UnitsModule } from "../../../units/shell/units.ts";
import { hostAddresses } from "../../../agent/host-addresses.ts";

export interface LogsModules {
  readonly units: UnitsModule;
  readonly security: Security | null;
  /** The token from the store, because workers cannot verify the token of a server. */
  readonly pass: PassHolder;
  readonly tls: Dialing;
  readonly scope: Scope;
  readonly clock: Clock;
}

type LogsConfig = AgentConfig & { readonly machineId: string };

export async function openLogStreams(config: LogsConfig, modules: LogsModules): Promise<LogStreams> {
  const { units, pass, scope, clock } = modules;
  const { view } = units;
  const loadedUnits = (): string[] => units.localUnits().map(({ name }) => name);
  return new LogStreams(config, {
    ...{ loadedUnits, pass, clock, signal: scope.signal },
    openReader: await readerOf(config, { loadedUnits, clock }),
    hosts: () => hostsOf(config, modules),
    hasUnit: (name) => view.reached(1).then(() => view.registry.units.has(name)),
    services: () => view.reached(1).then(() => serviceNames(view.registry)),
  });
}

async function readerOf(
  config: LogsConfig,
  { loadedUnits, clock }: Pick<LogStreamsModules, "loadedUnits" | "clock">,
): Promise<OpenLogReader | null> {
  if (config.units === "off") return null;
  if (!(await usesSystemd(config))) {
    const directory = embeddedOptions(config).logDirectory;
    return (target, since) => new LogFilesReader({ directory, target, since });
  }
  const modules = {
    commands: new Commands(),
    isHostUnit: (unit: string) => isHostUnit(unit, loadedUnits().includes(unit)),
    clock,
  };
  return (target, since, system) => new JournalReader({ target, since, system }, modules);
}

async function hostsOf(
  { name, machineId }: LogsConfig,
  { units, security, tls }: LogsModules,
): ReturnType<LogStreamsModules["hosts"]> {
  const own = { name, machineId, url: undefined, tls };
  try {
    return { hosts: await hostAddresses({ units, security, tls }), problem: null };
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return {
      hosts: [own],
      problem: `cannot list the hosts (${error.message}); showing only the logs of ${name}`,
    };
  }
}
