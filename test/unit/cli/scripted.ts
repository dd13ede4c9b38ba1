/** An agent that gives scripted responses. */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { Test } from "tap";
import { call, type Seen } from "./fake-terminal.ts";

export type Reply =
  | readonly [status: number, body: object]
  | ((request: IncomingMessage, response: ServerResponse) => unknown);

export interface ScriptedAgent {
  (line: string, options?: Parameters<typeof call>[2]): Promise<Seen>;
  readonly endpoint: string;
  /** Each as `METHOD PATH BODY`, except those of GET. */
  readonly changes: string[];
}

/** Each path, or `METHOD PATH`, gives its replies in order and then repeats the last. Other paths are 404. */
export async function scripted(t: Test, script: Record<string, Reply[]>): Promise<ScriptedAgent> {
  const changes: string[] = [];
  const server = createServer(async (request, response) => {
    const url = decodeURIComponent(request.url!.replace(/^\/\w+\/v1/, ""));
    const path = url.split("?")[0]!;
    const replies = script[`${request.method} ${path}`] ??
      script[path] ?? [[404, { error: { code: "agent-api.unknown-route", message: "not found" } }]];
    const reply = replies.length > 1 ? replies.shift()! : replies[0]!;
    if (typeof reply === "function") return reply(request, response);
    if (request.method !== "GET") changes.push(`${request.method} ${url} ${await text(request)}`.trim());
    return response.writeHead(reply[0]).end(JSON.stringify(reply[1]));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => void server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const run = (line: string, options?: Parameters<typeof call>[2]): Promise<Seen> =>
    call(line, { AGENT_ENDPOINT: endpoint }, options);
  return Object.assign(run, { endpoint, changes });
}
