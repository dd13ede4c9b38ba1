/** The audit log. A request is logged whatever its outcome, because an error or a lost connection does not mean that nothing was stored. */

import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { toLatin1 } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { promised, type Reply, replyWith } from "../../../base/reply.ts";
import type { AccessOf, ChangeNote } from "../../../host/routes/core/access.ts";
import type { AdminClient } from "../../../store/state/admin.ts";
import { type CallOptions, type Init, type KvClient, KvError } from "../../../store/state/kv.ts";
import type { RequestOp } from "../../../store/state/wire/messages.ts";
import {
  type AuditEntry,
  auditedFields,
  changeNotes,
  clusterKeysWritten,
  isAuditedRoute,
  isAuditedRpc,
  routeDetails,
} from "../core/audit.ts";

/** `notes` describe an HTTP request for the timeline. */
export type AuditLog = (
  entry: AuditEntry,
  more?: { readonly notes?: readonly ChangeNote[] | undefined; readonly tookMs?: number },
) => void;

export function auditTo(logger: Logger): AuditLog {
  return (entry) => logger.info(entry, "audit");
}

/** Logs the entry when `change` has settled, unless the caller had no permission for it. */
export async function audited<Result>(
  audit: AuditLog,
  entry: AuditEntry,
  change: Promise<Result>,
  notes?: readonly ChangeNote[],
): Promise<Result> {
  try {
    const result = await change;
    audit(entry, { notes });
    return result;
  } catch (error) {
    if (!(error instanceof KvError && error.code === "auth.permission-denied"))
      audit({ ...entry, error: messageOf(error) });
    throw error;
  }
}

/** Logs each change that reaches its handler. Call it before any route is added. */
export function auditRoutes(
  app: FastifyInstance,
  {
    accessOf,
    userOf,
    audit,
  }: { accessOf: AccessOf; userOf: (request: FastifyRequest) => string; audit: AuditLog },
): void {
  const pending = new WeakMap<
    FastifyRequest,
    { entry: AuditEntry; access: ReturnType<AccessOf>; startedAt: number }
  >();
  const finish = (
    reply: FastifyReply,
    outcome: { result?: unknown; status?: number; hasFailed?: boolean },
  ): void => {
    const { request } = reply;
    const { entry, access, startedAt = 0 } = pending.get(request) ?? {};
    if (!entry || !pending.delete(request)) return;
    const { result, status } = outcome;
    audit(
      { ...entry, details: routeDetails(request.body, result), ...(status && { status }) },
      { notes: changeNotes(access, entry.action, request, outcome), tookMs: performance.now() - startedAt },
    );
  };
  app.addHook("onRoute", (route) => {
    const { handler, url } = route;
    route.handler = function (request, reply) {
      const { method, body, socket } = request;
      const caller = userOf(request);
      const access = accessOf(method, url);
      if (!isAuditedRoute(access, { method, caller, body })) return handler.call(this, request, reply);
      // From the route, because a client can spell one URL in many ways.
      const path = url.replace(/:(\w+)|\*/g, (_, name = "*") =>
        (request.params as Record<string, string>)[name]!.slice(0, 256),
      );
      pending.set(request, {
        entry: { caller, action: `${method} ${path}`, address: socket.remoteAddress },
        access,
        startedAt: performance.now(),
      });
      const result = handler.call(this, request, reply);
      // Fastify may skip the response, and with it the onSend hook, if the client has disconnected.
      Promise.resolve(result).then(
        (value) => setImmediate(finish, reply, value === reply ? { hasFailed: true } : { result: value }),
        () => setImmediate(finish, reply, { hasFailed: true }),
      );
      return result;
    };
  });
  app.addHook("onSend", (_request, reply, payload, done) => {
    finish(reply, { result: payload, status: reply.statusCode });
    done(null, payload);
  });
}

const callerOf = (options?: CallOptions): string => options?.caller?.user ?? "";

export function auditRpcs(admin: AdminClient, audit: AuditLog): AdminClient {
  return {
    call(name, request, options) {
      const call = admin.call(name, request, options);
      if (!isAuditedRpc(name, request)) return call;
      return audited(
        audit,
        { caller: callerOf(options), action: name, details: auditedFields(request) },
        call,
      );
    },
    snapshot(options) {
      audit({ caller: callerOf(options), action: "Snapshot" });
      return admin.snapshot(options);
    },
  };
}

/** Logs compactions, and direct writes to the cluster's own keys. Those of workers and services are routine. `kv` must be a plain object. */
export function auditKeys(
  kv: Required<KvClient>,
  isRoutine: (user: string) => boolean,
  audit: AuditLog,
): KvClient {
  const entryOf = (action: string, write: Init<RequestOp>, options?: CallOptions): AuditEntry | null => {
    const keys = clusterKeysWritten(write);
    if (keys.length === 0 || isRoutine(callerOf(options))) return null;
    const names = keys.slice(0, 128).map((key) => toLatin1(key.subarray(0, 256)));
    const end = write.request_delete_range?.range_end;
    const range = end?.length ? { rangeEnd: toLatin1(end.subarray(0, 256)) } : {};
    return { caller: callerOf(options), action, details: { keys: names.join(), ...range } };
  };
  const logged = <Result>(entry: AuditEntry | null, call: Promise<Result>): Promise<Result> =>
    entry === null ? call : audited(audit, entry, call);
  const started =
    <Request, Response>(
      start: (request: Request, options: CallOptions, reply: Reply<Response>) => void,
      describe: (request: Request, options: CallOptions) => AuditEntry | null,
    ): typeof start =>
    (request, options, reply) => {
      const entry = describe(request, options);
      if (entry === null) start.call(kv, request, options, reply);
      else
        replyWith(
          reply,
          logged(
            entry,
            promised((inner) => start.call(kv, request, options, inner)),
          ),
        );
    };
  const put = (request_put: Init<RequestOp>["request_put"], options?: CallOptions) =>
    entryOf("Put", { request_put }, options);
  const deletion = (request_delete_range: Init<RequestOp>["request_delete_range"], options?: CallOptions) =>
    entryOf("DeleteRange", { request_delete_range }, options);
  const txn = (request_txn: Init<RequestOp>["request_txn"], options?: CallOptions) =>
    entryOf("Txn", { request_txn }, options);
  return {
    ...kv,
    put: (request, options) => logged(put(request, options), kv.put(request, options)),
    startPut: started(kv.startPut, put),
    deleteRange: (request, options) => logged(deletion(request, options), kv.deleteRange(request, options)),
    startDeleteRange: started(kv.startDeleteRange, deletion),
    txn: (request, options) => logged(txn(request, options), kv.txn(request, options)),
    startTxn: started(kv.startTxn, txn),
    compact: (request, options) =>
      audited(
        audit,
        { caller: callerOf(options), action: "Compact", details: auditedFields(request) },
        kv.compact(request, options),
      ),
  };
}
