/** `agent service scale`, `restart`, `rollback`, `remove` and `rebalance`. */

import { operationLimits } from "../../apps/rollout/operations/core/records.ts";
import { exactName } from "../../apps/spec/model/names.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { keepsSecrets } from "../common-options.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import type { CommandContext } from "../operation/follow.ts";
import { show, wantsJson } from "../output.ts";
import { each } from "../unit/each.ts";
import { followChanges } from "./follow.ts";
import { listServices } from "./list.ts";
import { ofService, serviceName, serviceOf, withProject } from "./names.ts";
import { awaitStatuses } from "./status-feed.ts";

const removalsMax = 10;
const requestMs = 60_000;
const removalMs = 300_000;

export const handleScale: Handler = async (given, terminal) => {
  const text = given.text("replicas");
  if (!/^\d+$/.test(text)) throw usageError(`"${text}" is not a number of replicas`);
  const client = await connect(given, terminal);
  const body = { replicas: Number(text), ...(given.flag("leave-data") && { leaveData: true }) };
  const input = { ...ofService(serviceOf(given)), body };
  const { changes } = await client.call("POST /argosy/v1/services/:name/scale", input);
  return followChanges(changes, { client, given, terminal });
};

export const handleRestart: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { changes } = await client.call("POST /argosy/v1/services/:name/restart", {
    ...ofService(serviceOf(given)),
    ...(given.flag("force") && { query: { force: true } }),
  });
  return followChanges(changes, { client, given, terminal });
};

export const handleRollback: Handler = async (given, terminal) => {
  const text = given.maybe("version");
  if (text !== undefined && !/^\d+$/.test(text))
    throw usageError(`"${text}" is not a version number; see agent service history NAME`);
  const client = await connect(given, terminal);
  const [service, query] = [ofService(serviceOf(given)), text === undefined ? {} : { version: Number(text) }];
  const body = {
    ...query,
    keepSecrets: keepsSecrets(given),
    ...(given.flag("force") && { force: true }),
    ...(given.flag("start-empty") && { startEmpty: true }),
  };
  const { changes } = await client.call("POST /argosy/v1/services/:name/rollback", { ...service, body });
  return followChanges(changes, { client, given, terminal });
};

export const handleRemove: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const names = [...new Set(given.list("service").map((word) => withProject(serviceName(word), given)))];
  const { code, removed } = await removeServices(names, { client, given, terminal });
  show(given, terminal, { removed }, () => "");
  return code;
};

async function removeServices(
  names: readonly string[],
  { client, given, terminal }: CommandContext,
): Promise<{ code: number; removed: string[] }> {
  const removed: string[] = [];
  terminal.progress?.("Removing the replicas");
  // Stopping many containers at once can keep a small host from responding.
  const queues: Promise<unknown>[] = [];
  const remove = async (typed: string): Promise<string> => {
    const { name } = await client.call("DELETE /argosy/v1/services/:name", {
      ...ofService(typed),
      timeoutMs: requestMs,
    });
    if (!given.flag("detach")) await untilGone(name, client);
    return name;
  };
  const code = await each([...names.entries()], terminal, async ([index, typed]) => {
    const removal = Promise.allSettled([queues[index % removalsMax]]).then(() => remove(typed));
    queues[index % removalsMax] = removal;
    const name = await removal;
    removed.push(name);
    return wantsJson(given) ? undefined : `${name}: ${given.flag("detach") ? "removing" : "removed"}`;
  });
  return { code, removed: removed.sort() };
}

async function untilGone(name: string, client: ApiClient): Promise<void> {
  let after: number | undefined;
  for (const end = performance.now() + removalMs; performance.now() < end; ) {
    const query = { services: name, after, wait: operationLimits.waitMs };
    const { services, cursor } = await awaitStatuses(query, client);
    if (services.length === 0) return;
    after = cursor;
  }
  throw failure(`${name} is still being removed; see agent service status ${name}`);
}

export const handleRebalance: Handler = async (given, terminal) => {
  const services = given.list("service").map((word) => withProject(serviceName(word), given));
  const client = await connect(given, terminal);
  if (services.length === 0 && given.maybe("project") !== undefined) {
    services.push(...(await listServices(client, given)).services.map(({ name }) => exactName(name)));
    if (services.length === 0) throw failure("that project has no services; run agent project list");
  }
  const response = await client.call("POST /argosy/v1/rebalance", {
    body: services.length > 0 ? { services } : {},
  });
  const lines = response.moving.map(
    ({ service, unit, host }) => escaping`${service}: moving ${unit} off ${host}\n`,
  );
  return show(given, terminal, response, () => lines.join("") || "No replica needs to move.\n");
};
