/** The difference between two specs, as lines for people. */
import { shortDurationText } from "../../base/duration.ts";
import type { ServiceSpec } from "./spec.ts";
import { defaultSpec } from "./spec.ts";

/** Without `before`, the settings that differ from the defaults. */
export function diffOf(before: ServiceSpec | undefined, after: ServiceSpec): string[] {
  const [old, next] = [new Set(linesOf(before ?? defaultSpec(after.name))), new Set(linesOf(after))];
  const removed = before ? [...old].filter((line) => !next.has(line)) : [];
  const added = [...next].filter((line) => !old.has(line));
  return [...removed.map((line) => `- ${line}`), ...added.map((line) => `+ ${line}`)];
}

function linesOf({ unit, container, publish, volumes, secrets, ...rest }: ServiceSpec): string[] {
  const { environment = [], ...settings } = container ?? {};
  return [
    ...fieldLines("container.", settings),
    ...environment.map(({ name, value }) => `container.environment: ${name}=${value}`),
    ...unit.map(({ section, name, value }) => `[${section}] ${name}=${value}`),
    ...fieldLines("", rest),
    ...publish.map(({ hostPort, port, protocol }) => `publish: ${hostPort}:${port}/${protocol}`),
    ...volumes.map(({ source, target, readOnly }) => `volume: ${source}:${target}${readOnly ? ":ro" : ""}`),
    ...secrets.map(({ name, target }) => `secret: ${name}${target === name ? "" : ` as ${target}`}`),
  ];
}

function fieldLines(prefix: string, fields: object): string[] {
  return Object.entries(fields).flatMap(([key, value]: [string, unknown]) => {
    if (value === null || value === false) return [];
    if (Array.isArray(value)) return value.length > 0 ? `${prefix}${key}: ${JSON.stringify(value)}` : [];
    if (typeof value === "object") return fieldLines(`${prefix}${key}.`, value);
    if (key === "memoryBytes") return `memory: ${Number(((value as number) / 2 ** 20).toFixed(3))}M`;
    if (key === "cpuMillis") return `cpu: ${(value as number) / 1000}`;
    if (key.endsWith("Ms")) return `${prefix}${key.slice(0, -2)}: ${shortDurationText(value as number)}`;
    return `${prefix}${key}: ${value}`;
  });
}
