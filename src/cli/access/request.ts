/** Requests to the routes that only a secured cluster has. */
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { failure } from "../errors.ts";
import { table } from "../table.ts";
import type { Terminal } from "../terminal.ts";

/** `path` is below /argosy/v1. Throws CliError. */
export async function request<Response>(
  client: ApiClient,
  method: string,
  path: string,
  body?: object,
): Promise<Response> {
  const response = await client.send(method, `/argosy/v1${path}`, body && JSON.stringify(body));
  if (response.status === 200) return client.json<Response>(response);
  if (response.status === 404 && !response.text.includes('"trust.not-found"'))
    throw failure(
      `the agent at ${client.endpoint} is a worker, or its cluster was not created by agent init; run the command on a server of such a cluster`,
    );
  throw client.refusal(response);
}

/** In UTC, to the second. */
export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

export function printList<Item>(
  { given, terminal }: { given: Arguments; terminal: Terminal },
  items: readonly Item[],
  columns: Readonly<Record<string, (item: Item) => string>>,
): void {
  const rows = items.map((item) => Object.values(columns).map((cell) => cell(item)));
  terminal.out(
    given.text("output") === "json"
      ? `${JSON.stringify(items, null, 2)}\n`
      : table(Object.keys(columns), rows),
  );
}
