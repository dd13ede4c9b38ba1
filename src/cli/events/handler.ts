/** `agent events`: long-polls for the events after a cursor. */

import type { ServiceEvent } from "../../apps/rollout/controller/core/views/views.ts";
import { entryKinds } from "../../apps/rollout/timeline/core/entries.ts";
import { localName } from "../../apps/spec/model/names.ts";
import { localTimeText } from "../../base/duration.ts";
import { escaping } from "../../base/printable.ts";
import { defaultProject } from "../../cluster/trust/core/project-patterns.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { timeText, wantsJson } from "../output.ts";
import { announcePeriod, periodOf } from "../period.ts";
import { throughOutage } from "../response-errors.ts";
import { ofService, serviceName } from "../service/names.ts";

/** Below the client's timeout for a response. */
const waitMs = 5000;
const allKinds = [...entryKinds, "routine"];

export const handleEvents: Handler = async (given, terminal) => {
  const { since, until } = periodOf(given, Date.now());
  const isForPerson = !wantsJson(given) && (await terminal.screen?.())?.hasOutput;
  const isShort = !given.flag("verbose") && (given.flag("short") || isForPerson);
  const kinds = given.maybe("kind")?.split(",");
  if (kinds?.some((kind) => !allKinds.includes(kind)))
    throw usageError(`--kind: "${kinds}" has an unknown kind; choose from ${allKinds.join(", ")}`);
  await announcePeriod(given, Date.now(), terminal);
  const client = await connect(given, terminal);
  const { service, project } = await subjectOf(given, client);
  const filter = { service: service && serviceName(service), project, since, until };
  let page = await client.call("GET /argosy/v1/events", { query: filter });
  const shownKinds: readonly string[] | undefined = kinds ?? (isShort ? entryKinds : undefined);
  const isWanted = (event: ServiceEvent): boolean => shownKinds?.includes(event.kind ?? "routine") ?? true;
  const lineOf = (event: ServiceEvent): string =>
    wantsJson(given)
      ? `${JSON.stringify(event)}\n`
      : escaping`${(isShort ? localTimeText : timeText)(event.time)}  ${event.service || (event.project ?? "cluster")}  ${event.message}\n`;
  if (page.events.length === 0 && !given.flag("follow")) {
    // These fail for a wrong name.
    if (service !== undefined) await client.call("GET /argosy/v1/services/:name", ofService(service));
    else if (project !== undefined && project !== defaultProject)
      await client.call("GET /argosy/v1/projects/:name", { params: { name: project } });
  }
  for (;;) {
    terminal.out(page.events.filter(isWanted).map(lineOf).join(""));
    if (!given.flag("follow")) return 0;
    await terminal.flushed();
    const query = { ...filter, after: page.cursor, wait: waitMs };
    page = await throughOutage(() => client.call("GET /argosy/v1/events", { query }));
  }
};

/** The argument is a project if no service has that name. */
async function subjectOf(
  given: Arguments,
  client: ApiClient,
): Promise<{ service?: string | undefined; project?: string | undefined }> {
  const [service, project] = [given.maybe("service"), given.maybe("project")];
  if (service === undefined) return { project };
  if (project !== undefined) return { service: `${localName(service)}.${project}` };
  // Events can be read without a leader, but this list cannot.
  const { services } = await client.call("GET /argosy/v1/services").catch(() => ({ services: [] }));
  const isProject =
    services.some((each) => each.project === service) &&
    !services.some(({ name }) => localName(name) === service);
  return isProject ? { project: service } : { service };
}
