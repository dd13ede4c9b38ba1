/** `agent events`: long-polls for the events after a cursor. */

import type { ServiceEvent } from "../../apps/services/core/views.ts";
import { defaultProject, localName, projectOf } from "../../apps/spec/names.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { unlessTooOld } from "../earlier-servers/detect.ts";
import { timeText, wantsJson } from "../output.ts";
import { announcePeriod, periodOf } from "../period.ts";
import { throughOutage } from "../response-errors.ts";
import { ofService, serviceName } from "../service/names.ts";

/** Below the client's timeout for a response. */
const waitMs = 5000;

export const handleEvents: Handler = async (given, terminal) => {
  const { since, until } = periodOf(given, Date.now());
  await announcePeriod(given, Date.now(), terminal);
  const client = await connect(given, terminal);
  const { service, project } = await subjectOf(given, client);
  const filter = { service: service && serviceName(service), project, since, until };
  // A server of an earlier release filters only by service.
  const isWanted = (event: ServiceEvent): boolean =>
    event.time >= (since ?? 0) &&
    event.time <= (until ?? event.time) &&
    (project === undefined || (event.project ?? projectOf(event.service)) === project);
  const lineOf = (event: ServiceEvent): string =>
    wantsJson(given)
      ? `${JSON.stringify(event)}\n`
      : escaping`${timeText(event.time)}  ${event.service || (event.project ?? "cluster")}  ${event.message}\n`;
  let page = await client.call("GET /argosy/v1/events", { query: filter });
  if (!page.hasTimeline && (since ?? until) !== undefined)
    terminal.complain(
      `agent: warning: ${client.endpoint} has only the recent events; upgrade it, or use another server`,
    );
  if (page.events.length === 0 && !given.flag("follow")) {
    // These fail for a wrong name.
    if (service !== undefined) await client.call("GET /argosy/v1/services/:name", ofService(service));
    else if (project !== undefined && project !== defaultProject)
      await unlessTooOld(client.call("GET /argosy/v1/projects/:name", { params: { name: project } }));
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
