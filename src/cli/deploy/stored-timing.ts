/**
 * A stored service may have the former defaults of a Compose health check in its spec. It keeps them until it changes for another
 * reason, so that deploying an unchanged file restarts nothing.
 */
import type { ServiceFiles } from "../../apps/formats/read.ts";
import type { DeployRequest, DeployResponse } from "../../apps/services/core/views.ts";
import { localName } from "../../apps/spec/names.ts";
import type { ServiceSpec } from "../../apps/spec/spec.ts";
import { CliError } from "../errors.ts";

const formerDefaults = { intervalMs: 5000, timeoutMs: 3000 } as const;

/** Only the leader can tell whether a service changes, so `send` gets a dry run with the former defaults. */
export async function withStoredTiming(
  body: DeployRequest,
  defaultTiming: ServiceFiles["defaultTiming"],
  send: (request: DeployRequest) => Promise<DeployResponse>,
): Promise<DeployRequest> {
  if (defaultTiming.size === 0) return body;
  const earlier = body.services.map((spec): ServiceSpec => {
    const values = defaultTiming.get(spec.name)?.map((field) => [field, formerDefaults[field]]);
    return values ? { ...spec, health: { ...spec.health, ...Object.fromEntries(values) } } : spec;
  });
  try {
    const { changes } = await send({ ...body, services: earlier, dryRun: true });
    // A service that a deployer must leave alone is not listed.
    const changed = changes
      .filter(({ action }) => action === "create" || action === "update")
      .map(({ name }) => localName(name));
    return {
      ...body,
      services: body.services.map((spec, index) => (changed.includes(spec.name) ? spec : earlier[index]!)),
    };
  } catch (error) {
    // The request itself gets the error that applies to it.
    if (error instanceof CliError && error.detail.code === "cli.refused") return body;
    throw error;
  }
}
