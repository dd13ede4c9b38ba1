/** What a command does to a service's data, in the words of the command line and the dashboard. */
import type { ServiceChange } from "../../../rollout/controller/core/views/views.ts";

const labels = {
  kept: "kept",
  new: "new and empty",
  seeded: "new, with the data of the image's VOLUME",
  unused: "no longer used, not deleted",
} as const;
const listedMax = 6;

/** One line for each outcome. A service that does not change has none. */
export function dataLines({ action, data = [] }: ServiceChange): string[] {
  return Object.entries(labels).flatMap(([outcome, label]) => {
    const texts = data
      .filter((each) => each.outcome === outcome)
      .map(({ volume, target, host }) => `${volume} at ${target}${host ? ` on ${host}` : ""}`);
    if (texts.length === 0 || (action === "none" && outcome === "kept")) return [];
    const rest = texts.length > listedMax ? ` and ${texts.length - listedMax} more` : "";
    return `${label}: ${texts.slice(0, listedMax).join(", ")}${rest}`;
  });
}
