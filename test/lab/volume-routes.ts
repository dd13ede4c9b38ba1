/** Calls every public route of volumes and backups, and compares the responses with the OpenAPI document. */
import { request } from "node:http";
import { text } from "node:stream/consumers";
import type { Test } from "tap";
import { DocumentedApi, type Send } from "../support/openapi.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, until } from "./hosts.ts";
import { run } from "./secured-hosts.ts";

const v1 = "/argosy/v1";
const promote = `POST ${v1}/volumes/{id}/promote`;
const emptyArchive = Buffer.alloc(1024);

const dumper = `[Container]
Image=docker.io/library/redis:7
Volume=state:/data
[X-Deploy]
BackupCommand=redis-cli ping
Health=tcp 6379
HealthyFor=0
DrainFor=0
`;

async function connect(server: Host) {
  const send: Send = (method, path, body, type) =>
    new Promise((resolve, reject) => {
      const headers = body === undefined ? {} : { "content-type": type };
      request(
        {
          socketPath: `${server.root}/run/argosy/agent.sock`,
          method,
          path,
          headers,
          agent: false,
          signal: AbortSignal.timeout(240_000),
        },
        async (response) =>
          resolve({ status: response.statusCode, headers: response.headers, text: await text(response) }),
      )
        .on("error", reject)
        .end(method === "PUT" && type === "application/x-tar" ? emptyArchive : body);
    });
  const api = new DocumentedApi((await send("GET", `${v1}/openapi.json`)).text);
  return { api, send };
}

/** Needs a volume with a standby. */
export async function checkPromoteRoute(t: Test, server: Host, id: string): Promise<void> {
  const { api, send } = await connect(server);
  await api.client(send)(`POST ${v1}/volumes/${encodeURIComponent(id)}/promote`, { dryRun: true });
  t.strictSame([[...api.succeeded], [...api.mismatches]], [[promote], []]);
}

export async function checkVolumeRoutes(t: Test, server: Host): Promise<void> {
  const { api, send } = await connect(server);
  const client = api.client(send);
  const call = async (line: string, body?: object) => (await client(line.replace(" ", ` ${v1}`), body)).body;
  const volume = "/volumes/spare%2Ffiles";
  async function taskEnds() {
    const ended = await until("the task has ended", async () => {
      const { task } = await call(`GET ${volume}`);
      return ["done", "failed"].includes(task.phase) && task;
    });
    if (ended.phase === "failed") throw new Error(`the ${ended.kind} failed: ${ended.problem}`);
  }
  async function job(line: string, body?: object) {
    const { id } = await call(line, body);
    const ended = await until(`${line} has ended`, async () => {
      const view = await call(`GET /backup/jobs/${id}`);
      return view.isDone && view;
    });
    t.strictSame(ended.problems, [], line);
    return ended;
  }

  const { machines } = await call("GET /status");
  const { id: machine } = machines.find(({ name }) => name === server.name);
  const drain = await call(`POST /machines/${machine}/drain`, {});
  await run(server, `agent operation follow ${drain.operation} && agent machine undrain ${server.name}`);

  const { task } = await call(`POST ${volume}/import`, {});
  await call(`PUT /volume-uploads/${task}`, {});
  await taskEnds();
  await call("GET /volumes");
  await call(`GET ${volume}/restore-points`);
  await call(`GET ${volume}/archive`);
  for (const action of ["move", "reset"]) await call(`POST ${volume}/${action}`, { dryRun: true });

  server.write("/root/dumper.container", dumper);
  await run(server, "agent deploy dumper.container");
  const repository = `${sharedPath}/routes`;
  await run(server, `mkdir ${repository}; agent recovery-key`);
  await job("PUT /backup", { repository, credentials: { password: "routes" } });
  useCheapKeys(server.root + repository, "routes");
  await call("DELETE /backup/schedule");
  const { backups } = await job("POST /backup/run");
  const dump = backups.find(({ kind }) => kind === "dump");
  t.equal(await call(`GET /backup/dumps/${dump.snapshot}`), "PONG\n");
  const files = backups.find(({ volume }) => volume === "spare/files");
  await call(`GET /backup/archives/${files.snapshot}`);
  const load = { service: "dumper", command: ["sh", "-c", "cat >&2"] };
  const { operation } = await call("POST /backup/restore-service", load);
  await run(server, `agent operation follow ${operation}`);
  t.strictSame(await call(`GET /backup/load-errors/${operation}`), { errors: "PONG\n" });
  await job("POST /backup/list", {});
  await job("POST /projects/default/backup");
  await job("POST /backup/remove", { subject: "pr-*", snapshots: [] });
  await job("POST /backup/verify", {});
  await job("POST /backup/restore", {});
  await job(`POST ${volume}/backup`);
  await job(`POST ${volume}/restore`, {});
  await taskEnds();
  await call(`POST ${volume}/revert`, { copy: 1 });
  await taskEnds();
  await call("GET /backup");
  await call(`DELETE ${volume}?confirm=spare/files`);
  await run(server, "agent service remove dumper && agent volume remove dumper/state --confirm dumper/state");

  t.strictSame([...api.mismatches], [], "every response matches its schema");
  const uncalled = api.operations.filter(
    (each) => each.tags[0] === "Volumes" && !each["x-internal"] && !api.succeeded.has(each.key),
  );
  t.strictSame(
    uncalled.map(({ key }) => key),
    [promote, `GET ${v1}/volumes/{id}/snapshots/{time}/archive`],
    "every public operation was called, except those that standby.test.ts calls",
  );
}
