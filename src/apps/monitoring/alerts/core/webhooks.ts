/** The requests that each kind of webhook takes, and the reaction to its response. */

import { backoffMs } from "../../../../base/backoff.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { alertLimits, type Message } from "./state.ts";
import type { AlertFormat, ClusterProblem } from "./views.ts";

export interface WebhookRequest {
  readonly method: "GET" | "POST";
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** `failure` describes a request that got no response. It never contains the URL. */
export type WebhookResult =
  | { readonly status: number; readonly retryAfterMs?: number }
  | { readonly failure: string };

/** Discord rejects more than 2000 characters. Slack splits a message at 4000, and ntfy turns one of 4096 bytes into an attachment. */
const textBytesMax = { discord: 2000, slack: 4000, ntfy: 4000, json: 32_000 } as const;
const retryMs = { first: 5000, max: 300_000, askedMax: 900_000 } as const;
/** A message is given up at this age, or after this many rejections that a retry is unlikely to change. */
const giveUp = { ageMs: 6 * 3_600_000, rejections: 3 } as const;

/** Throws ServiceError, whose message does not repeat the URL. */
export function parseWebhookUrl(text: string): URL {
  const url = text.length <= alertLimits.urlLength && /^https?:\/\/\S+$/i.test(text) ? URL.parse(text) : null;
  if (url) return url;
  throw new ServiceError(
    "services.invalid",
    `the URL of an alert must start with https:// or http://, and have up to ${alertLimits.urlLength} characters and no spaces`,
  );
}

export function guessFormat({ hostname, pathname }: URL): AlertFormat {
  if (/^hooks\.slack(-gov)?\.com$/.test(hostname))
    return pathname.startsWith("/services/") ? "slack" : "json";
  if (/(^|\.)discord(app)?\.com$/.test(hostname)) return pathname.endsWith("/slack") ? "slack" : "discord";
  if (hostname === "hc-ping.com") return "heartbeat";
  return hostname.startsWith("ntfy.") ? "ntfy" : "json";
}

/** A message without problems is a test. `cluster` is the cluster's ID. */
export function requestOf(
  format: AlertFormat,
  message: Omit<Message, "to">,
  cluster: string,
): WebhookRequest {
  if (format === "heartbeat") return { method: "GET", headers: {} };
  const { id, time, firing, resolved, omitted, outages = [] } = message;
  const status = firing.length > 0 ? "firing" : resolved.length + outages.length > 0 ? "resolved" : "test";
  const title = titleOf(message);
  const lines = linesOf(message);
  const text = (escaped: (line: string) => string = (line) => line): string =>
    fitted([...(format === "ntfy" ? [] : [title]), ...lines].map(escaped), textBytesMax[format]);
  const json = (body: object): WebhookRequest => ({
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  switch (format) {
    case "json":
      return json({
        id: `${cluster}-${id || `test-${time}`}`,
        cluster,
        status,
        time,
        title,
        text: text(),
        outages,
        firing,
        resolved,
        omitted,
      });
    case "slack":
      // Mentions and links need angle brackets: https://docs.slack.dev/messaging/formatting-message-text
      return json({ text: text(escapedForSlack), mrkdwn: false, unfurl_links: false, unfurl_media: false });
    case "discord":
      // The flag is SUPPRESS_EMBEDS: https://discord.com/developers/docs/resources/webhook#execute-webhook
      return json({ content: text(escapedForDiscord), allowed_mentions: { parse: [] }, flags: 4 });
    case "ntfy": {
      // The headers hold only fixed words and numbers: https://docs.ntfy.sh/publish/
      const isCritical = firing.some(({ severity }) => severity === "critical");
      const headers = {
        "content-type": "text/plain; charset=utf-8",
        title,
        priority: isCritical ? "high" : "default",
        tags: status !== "firing" ? "white_check_mark" : isCritical ? "rotating_light" : "warning",
      };
      return { method: "POST", headers, body: text() };
    }
  }
}

function titleOf({ firing, resolved, omitted, outages = [] }: Omit<Message, "to">): string {
  const [started, ended] = [firing.length + omitted.firing, resolved.length + omitted.resolved];
  const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;
  const parts = [
    outages.length > 0 && counted(outages.length, "outage"),
    started > 0 && counted(started, "problem"),
    ended > 0 && `${started > 0 ? ended : counted(ended, "problem")} resolved`,
  ];
  return `Argosy: ${parts.filter(Boolean).join(", ") || "test message"}`;
}

function linesOf({ firing, resolved, omitted, outages = [] }: Omit<Message, "to">): string[] {
  // A message that the previous release has stored has no advice.
  const started = ({ severity, message, advice, command }: ClusterProblem): string =>
    `${severity.toUpperCase()}: ${message}; ${advice ?? `run ${command}`}`;
  const more = omitted.firing + omitted.resolved;
  const lines = [
    ...outages.map(({ message }) => `OUTAGE: ${message}`),
    ...firing.map(started),
    // The cause and the advice after the colon no longer apply.
    ...resolved.map(({ message }) => `RESOLVED: ${message.split(": ")[0]}`),
    ...(more > 0 ? [`and ${more} more; run agent status`] : []),
  ];
  return lines.length > 0 ? lines : ["Alerts from this cluster arrive here."];
}

/** Whole lines only, so that no escape is cut in half. */
function fitted(lines: readonly string[], bytesMax: number): string {
  const whole = lines.join("\n");
  if (Buffer.byteLength(whole) <= bytesMax) return whole;
  let text = "and more; run agent status";
  for (let count = 1; ; count++) {
    const longer = [...lines.slice(0, count), "and more; run agent status"].join("\n");
    if (Buffer.byteLength(longer) > bytesMax) return text;
    text = longer;
  }
}

function escapedForSlack(line: string): string {
  return line.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

function escapedForDiscord(line: string): string {
  return line.replace(/[\\*_~`|<>[\]]/g, "\\$&");
}

/** Null for a success. The response's body is never shown, because it may repeat the URL. */
export function errorOf(result: WebhookResult): string | null {
  if ("failure" in result) return result.failure;
  const { status } = result;
  if (status >= 200 && status < 300) return null;
  if (status >= 300 && status < 400)
    return `status ${status}: redirects are not followed; add the final URL instead`;
  if (status === 429) return "status 429: the receiver limits the rate of messages";
  return isRejection(result) ? `status ${status}: check the URL and the format` : `status ${status}`;
}

function isRejection(result: WebhookResult): boolean {
  return "status" in result && result.status < 500 && ![408, 429].includes(result.status);
}

/** The pause after the `failures`th failure in a row; null to give the message up. */
export function retryDelayMs(
  result: WebhookResult,
  { failures, ageMs }: { failures: number; ageMs: number },
): number | null {
  if (ageMs >= giveUp.ageMs || (isRejection(result) && failures >= giveUp.rejections)) return null;
  const askedMs = "status" in result ? Math.min(result.retryAfterMs ?? 0, retryMs.askedMax) : 0;
  return Math.max(askedMs, backoffMs(retryMs, failures));
}
