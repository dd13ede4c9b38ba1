/** The log stream of another host. */
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import {
  type AgentHost,
  type PassHolder,
  StatusError,
  streamFromAgent,
  TransportError,
} from "../../../../host/agent-client.ts";
import { type HostRecord, LineSplitter, type LogQuery, parseHostRecord, queryText } from "../core/records.ts";

/** Longer than two heartbeats. */
const silenceMs = 5000;

export interface RemoteRequest {
  readonly host: AgentHost;
  readonly name: string;
  readonly query: LogQuery;
  readonly signal: AbortSignal;
}

/** Ends when the host ends the stream. Rejects with a ServiceError that says why it failed. */
export async function* remoteRecords(
  request: RemoteRequest,
  pass: PassHolder,
): AsyncGenerator<readonly HostRecord[]> {
  const { host, name, query } = request;
  const { url, tls, machineId } = host;
  if (url === undefined || !/^https?:\/\//.test(url))
    throw unavailable("it advertises no http or https client URL");
  const silence = new AbortController();
  const signal = AbortSignal.any([request.signal, silence.signal]);
  const expectData = (): NodeJS.Timeout => setTimeout(() => silence.abort(), silenceMs);
  let timer = expectData();
  try {
    const path = `/argosy/v1/host-logs/${encodeURIComponent(name)}?${queryText(query)}&machine=${encodeURIComponent(machineId)}`;
    const response = await streamFromAgent(url, { method: "GET", path, tls, pass, signal });
    const splitter = new LineSplitter();
    for await (const chunk of response.setEncoding("utf8")) {
      // While this agent's own client is slow, the host is not silent.
      clearTimeout(timer);
      yield splitter.push(chunk).flatMap((line) => {
        const record = parseHostRecord(line) ?? [];
        // A truncated field is a slice that would keep the whole line in memory.
        return line.length > 1024 ? structuredClone(record) : record;
      });
      timer = expectData();
    }
  } catch (error) {
    if (error instanceof ServiceError) throw error;
    if (error instanceof StatusError) throw rejection(error);
    const cause = error instanceof TransportError ? error.cause : error;
    const reason = silence.signal.aborted
      ? `no response within ${silenceMs / 1000} s`
      : (errnoOf(cause) ?? messageOf(cause));
    throw unavailable(`cannot reach ${url} (${reason})`);
  } finally {
    clearTimeout(timer);
  }
}

function rejection({ status, remoteMessage }: StatusError): ServiceError {
  return unavailable(remoteMessage?.slice(0, 512) ?? `it responded with status ${status}`);
}
