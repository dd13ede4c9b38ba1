/** `agent upgrade`. */

import { isSea } from "node:sea";
import { text as readText } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Upgrade } from "../../agent/upgrade/core/records.ts";
import { contentOf, type ExecutableFile, inspectFiles } from "../../agent/upgrade/host/executable-file.ts";
import { capacityText } from "../../base/size-text.ts";
import { agentVersion } from "../../base/version.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { failure, usageError } from "../errors.ts";
import { forSteps, show } from "../output.ts";
import { errorOf, throughOutage } from "../response-errors.ts";
import { clientArchitectures, clientExecutable, keepExecutables } from "../setup/executables.ts";
import type { Terminal } from "../terminal.ts";
import { activityOf, changesOf, hostTable, outcomeOf, statusText } from "./text.ts";

const modes = ["status", "follow", "continue", "cancel"] as const;
const pollMs = 500;
/** The server asks every host first. */
const startTimeoutMs = 300_000;

export const handleUpgrade: Handler = async (given, terminal) => {
  const mode = modeOf(given);
  const timeout = given.maybe("timeout");
  const options = {
    skip: given.list("skip"),
    ...(timeout !== undefined && { timeoutMs: durationMs("timeout", timeout) }),
  };
  const files = await inspectFiles(given.list("file"));
  const client = await connect(given, terminal);
  let upgrade: Upgrade | null;
  if (mode === "start") {
    if (files.length === 0) files.push(...(await clientExecutables(client, terminal)));
    const executables = files.map(({ path: _path, ...executable }) => executable);
    const start = (dryRun: boolean): Promise<Upgrade> =>
      client.call("POST /argosy/v1/upgrade", {
        body: { executables, ...options, dryRun },
        timeoutMs: startTimeoutMs,
      });
    terminal.progress?.("Checking the hosts");
    const plan = await start(true);
    const isNeeded = plan.hosts.some(({ state }) => state === "waiting");
    if (!isNeeded && plan.attempt === 1)
      return show(given, terminal, { ...plan, state: "succeeded" }, () => "No host needs this executable\n");
    if (plan.hosts.filter(({ role }) => role === "server").length < 3)
      terminal.complain(
        "warning: with fewer than three servers, the store is unavailable while one restarts",
      );
    if (given.flag("dry-run"))
      return show(
        given,
        terminal,
        plan,
        () => `${hostTable(plan)}The upgrade can start. Nothing was changed.\n`,
      );
    for (const file of isNeeded ? files : []) await upload(client, file, terminal);
    upgrade = await start(false);
  } else if (mode === "continue" || mode === "cancel")
    upgrade = await client.call(`POST /argosy/v1/upgrade/${mode}`, { body: options });
  else ({ upgrade } = await client.call("GET /argosy/v1/upgrade"));

  if (mode === "status" || given.flag("detach"))
    return show(given, terminal, upgrade ?? {}, () => statusText(upgrade));
  if (!upgrade) throw failure("this cluster has had no upgrade; start one with agent upgrade FILE");
  const ended = await follow(client, upgrade, forSteps(given, terminal));
  if (ended.state === "succeeded" && ended.version && !isSea() && given.maybe("credentials"))
    await keepExecutables(files, ended.version, terminal);
  const isAsWanted = ended.state === (upgrade.isCancelling ? "cancelled" : "succeeded");
  show(given, terminal, ended, () => (isAsWanted ? `${outcomeOf(ended)}\n` : ""));
  if (ended.state === "succeeded" && ended.version !== agentVersion)
    terminal.complain(
      `This command is ${agentVersion}. If this machine is not one of the hosts, install the new release here too.`,
    );
  if (isAsWanted) return 0;
  terminal.complain(...`agent: ${outcomeOf(ended)}`.split("\n"));
  return 1;
};

function modeOf(given: Arguments): "start" | (typeof modes)[number] {
  const chosen = [
    ...(given.list("file").length > 0 ? ["start" as const] : []),
    ...modes.filter((mode) => given.flag(mode)),
  ];
  if (given.flag("match-client")) {
    if (clientArchitectures().length === 0)
      throw usageError(
        "agent upgrade: --match-client needs the npm client of a release or of npm run install-client; pass the files instead",
      );
    chosen.push("start");
  }
  if (chosen.length !== 1)
    throw usageError(
      "agent upgrade: pass either files, or one of --status, --follow, --continue, --cancel and --match-client",
    );
  if (given.flag("dry-run") && chosen[0] !== "start")
    throw usageError("agent upgrade: --dry-run needs files");
  return chosen[0]!;
}

/** An outdated client must not downgrade the cluster unless the operator names the files. */
async function clientExecutables(client: ApiClient, terminal: Terminal): Promise<ExecutableFile[]> {
  const { version } = (await client.call("GET /argosy/v1/status")).self;
  // The suffix sorts a release after its pre-releases.
  const sortable = (text: string): string => (text.includes("-") ? text : `${text}.0`);
  if (sortable(version).localeCompare(sortable(agentVersion), "en", { numeric: true }) > 0)
    throw failure(
      `the cluster runs ${version}, which is newer than this client (${agentVersion}); install a newer client, or pass the files`,
    );
  const files: ExecutableFile[] = [];
  for (const architecture of clientArchitectures())
    files.push(await clientExecutable(architecture, terminal));
  return files;
}

async function upload(
  client: ApiClient,
  { path, sha256, bytes }: ExecutableFile,
  terminal: Terminal,
): Promise<void> {
  async function* counted(): AsyncGenerator<Buffer> {
    let sent = 0;
    for await (const chunk of contentOf(path)) {
      sent += chunk.length;
      terminal.progress?.(`Uploading ${path}: ${capacityText(sent)} of ${capacityText(bytes)}`);
      yield chunk;
    }
  }
  const response = await client.request("PUT", `/argosy/v1/upgrade/files/${sha256}`, {
    body: counted(),
    headers: { "content-type": "application/octet-stream", "content-length": String(bytes) },
  });
  const answer = { status: response.statusCode ?? 0, text: await readText(response).catch(() => "") };
  if (answer.status === 200) return;
  throw errorOf(answer, {
    key: "PUT /argosy/v1/upgrade/files/:sha256",
    endpoint: client.endpoint,
    user: undefined,
  });
}

async function follow(client: ApiClient, first: Upgrade, terminal: Terminal): Promise<Upgrade> {
  let seen = first;
  if (seen.state === "running")
    terminal.out(
      "The cluster continues if you disconnect; agent upgrade --follow shows the progress again\n",
    );
  while (seen.state === "running") {
    terminal.progress?.(activityOf(seen));
    await sleep(pollMs);
    const { upgrade } = await throughOutage(() => client.call("GET /argosy/v1/upgrade"));
    if (upgrade?.id !== seen.id)
      throw failure("another upgrade has replaced this one; see agent upgrade --status");
    for (const line of changesOf(seen, upgrade)) terminal.out(`${line}\n`);
    seen = upgrade;
  }
  return seen;
}
