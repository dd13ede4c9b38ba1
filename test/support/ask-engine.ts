/** What an agent answers others that ask for its engine's knowledge: units/api/peer.ts without HTTP. */
import type { UnitsService } from "../../src/units/core/service.ts";

/** Throws where the engine is elsewhere, as a request does that is answered with 503. */
export async function askEngine(units: UnitsService, url: string): Promise<unknown> {
  const { pathname, searchParams } = new URL(url);
  const answer = await answerOf(units, pathname.replace("/argosy/v1/engine/", ""), searchParams);
  if (answer === null) throw new Error("the unit engine is not running on this agent");
  return answer;
}

async function answerOf(units: UnitsService, path: string, query: URLSearchParams): Promise<unknown> {
  const list = query.get("list");
  if (path === "machines") {
    const machines = await units.access.ownMachines({ withLost: query.has("lost") });
    return machines && { machines };
  }
  if (path === "states")
    return units.access.ownStates(list === null ? null : Number(list), Number(query.get("from")));
  if (path === "units") return units.access.ownUnitFacts(query.get("names")!.split(","));
  const [, name] = /^units\/(.+)\/explanation$/.exec(path) ?? [];
  if (name !== undefined) return units.access.ownExplanation(decodeURIComponent(name));
  throw new Error(`nobody answers ${path}`);
}
