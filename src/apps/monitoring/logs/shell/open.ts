/** Connects the log streams to this host's unit driver and to the other hosts. It is loaded at the first request for logs. */

import { AgentError } from "../../../../base/errors.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { embeddedOptions } from "../../../replicas/driver/host/open-driver.ts";
import type { AppsContext } from "../../../replicas/runtime/open.ts";
import { serviceNames } from "../../../rollout/controller/core/catalog.ts";
import { recordKeys } from "../../../rollout/controller/core/records.ts";
import { isHostUnit, JournalReader } from "./journal.ts";
import { LogFilesReader } from "./log-files.ts";
import type { OpenLogReader } from "./ports.ts";
import { LogStreams, type LogStreamsModules } from "./streams.ts";

export function openLogStreams(context: AppsContext): LogStreams {
  const { config, machineId, units, storePass, scope, clock } = context;
  const { view } = units;
  const loadedUnits = (): string[] => units.localUnits().map(({ name }) => name);
  return new LogStreams(
    { ...config, machineId },
    {
      loadedUnits,
      pass: storePass,
      clock,
      signal: scope.signal,
      openReader: readerOf(context, loadedUnits),
      hosts: () => hostsOf(context),
      hasUnit: (name) => view.reached(1).then(() => view.registry.units.has(name)),
      services: () => view.reached(1).then(() => serviceNames(view.registry)),
      async removedServices() {
        const prefix = recordKeys.removed("");
        const recent = [...view.registry.records.keys()].filter((key) => key.startsWith(prefix));
        const entries = await context.timeline.read({}, ({ kind }) => kind === "change");
        return [
          ...recent.map((key) => key.slice(prefix.length)),
          ...entries.flatMap(({ service }) => service ?? []),
        ];
      },
    },
  );
}

function readerOf(
  { config, machineId, runtime, clock }: AppsContext,
  loadedUnits: () => string[],
): OpenLogReader | null {
  if (config.units === "off") return null;
  if (runtime.driver === "embedded") {
    const directory = embeddedOptions({ ...config, machineId }).logDirectory;
    return (target, since) => new LogFilesReader({ directory, target, since });
  }
  const modules = {
    commands: new Commands(),
    isHostUnit: (unit: string) => isHostUnit(unit, loadedUnits().includes(unit)),
    clock,
  };
  return (target, since, system) => new JournalReader({ target, since, system }, modules);
}

async function hostsOf({
  config: { name },
  machineId,
  tls,
  hostAddresses,
}: AppsContext): ReturnType<LogStreamsModules["hosts"]> {
  const own = { name, machineId, url: undefined, tls };
  try {
    return { hosts: await hostAddresses(), problem: null };
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return {
      hosts: [own],
      problem: `cannot list the hosts (${error.message}); showing only the logs of ${name}`,
    };
  }
}
