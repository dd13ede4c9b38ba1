/** The `agent alert` commands. */
import { isatty } from "node:tty";
import { alertLimits } from "../../apps/monitoring/alerts/core/state.ts";
import type { AlertFormat } from "../../apps/monitoring/alerts/core/views.ts";
import { parseWebhookUrl } from "../../apps/monitoring/alerts/core/webhooks.ts";
import { externalEtcdProblem } from "../../apps/spec/model/external-etcd.ts";
import { labelPattern } from "../../cluster/trust/core/project-patterns.ts";
import type { Handler } from "../command.ts";
import { connect, hasExternalEtcd } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { show, showList, timeText } from "../output.ts";
import { readBounded } from "../read-bounded.ts";
import type { Terminal } from "../terminal.ts";

/** The leader waits for the webhook. */
const testTimeoutMs = 20_000;

export const handleAdd: Handler = async (given, terminal) => {
  const url = given.maybe("url") ?? (await readUrl(terminal));
  parseWebhookUrl(url);
  const client = await connect(given, terminal);
  const body = { url, name: given.maybe("name"), format: given.maybe("format") as AlertFormat | undefined };
  const added = await client.call("POST /argosy/v1/alerts", { body });
  const { name, format, origin } = added;
  return show(
    given,
    terminal,
    added,
    () => `Added alert ${name} (${format}, ${origin}); try it with agent alert test ${name}\n`,
  );
};

export const handleList: Handler = async (given, terminal) => {
  const { alerts } = await (await connect(given, terminal)).call("GET /argosy/v1/alerts");
  return showList(given, terminal, alerts, {
    NAME: ({ name }) => name,
    FORMAT: ({ format }) => format,
    URL: ({ origin }) => `${origin}/...`,
    "LAST SENT": ({ lastSentAt }) => timeText(lastSentAt),
    PENDING: ({ pending }) => pending,
    "LAST ERROR": ({ lastError }) => lastError,
  });
};

export const handleTest: Handler = async (given, terminal) => {
  const one = given.list("name").map(checkedName);
  const client = await connect(given, terminal);
  const names =
    one.length > 0 ? one : (await client.call("GET /argosy/v1/alerts")).alerts.map(({ name }) => name);
  if (names.length === 0 && (await hasExternalEtcd(client))) throw failure(externalEtcdProblem("alerts"));
  if (names.length === 0) throw failure("there are no alerts; add one with agent alert add URL");
  const results = await Promise.all(
    names.map((name) =>
      client.call("POST /argosy/v1/alerts/:name/test", { params: { name }, timeoutMs: testTimeoutMs }),
    ),
  );
  const sent = results.filter(({ lastError }) => lastError === null);
  show(given, terminal, results, () => sent.map(({ name }) => `Sent a test message to ${name}\n`).join(""));
  for (const { name, lastError } of results)
    if (lastError !== null) terminal.complain(`agent: failed to send to ${name}: ${lastError}`);
  return sent.length === results.length ? 0 : 1;
};

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  const client = await connect(given, terminal);
  const removed = await client.call("DELETE /argosy/v1/alerts/:name", { params: { name } });
  return show(given, terminal, removed, () => `Removed alert ${name}\n`);
};

/** A URL in place of the name would end up in the audit log. */
function checkedName(name: string): string {
  if (new RegExp(`^${labelPattern}$`).test(name)) return name;
  throw usageError("pass the name of an alert, as agent alert list shows it");
}

async function readUrl(terminal: Terminal): Promise<string> {
  const text = isatty(0)
    ? await terminal.secret("Webhook URL: ")
    : await readBounded("-", alertLimits.urlLength + 2, terminal);
  return (text ?? "").toString().trim();
}
