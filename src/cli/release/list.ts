/** `agent project releases`. */
import {
  buildText,
  type LiveRelease,
  type ReleaseView,
  releaseTitle,
  shortCommit,
} from "../../apps/rollout/releases/core/views.ts";
import { escaping } from "../../base/printable.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { show, timeText } from "../output.ts";
import { checkProjectName } from "../service/names.ts";
import { columns } from "../table.ts";
import { planText } from "./report.ts";

export const handleReleases: Handler = async (given, terminal) => {
  const [name, wanted] = [given.text("project"), given.maybe("number")];
  checkProjectName(name);
  const number = wanted === undefined ? undefined : releaseNumber(wanted);
  const client = await connect(given, terminal);
  const { releases } = await client.call("GET /argosy/v1/projects/:name", { params: { name } });
  if (number === undefined)
    return show(given, terminal, { releases }, () =>
      releases.length > 0 ? releasesText(releases) : `${name} has no recorded release.\n`,
    );
  const release = releases.find((each) => each.number === number);
  if (!release)
    throw failure(`release ${number} of ${name} is not recorded; run agent project releases ${name}`);
  return show(given, terminal, release, () => detailsText(name, release));
};

/** Throws CliError. */
export function releaseNumber(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text))
    throw usageError(
      `${JSON.stringify(text)} is not the number of a release; see agent project releases PROJECT`,
    );
  return Number(text);
}

/** Such as `14, 3f2a9c1`. */
export function liveText({ number, commit, build, changed }: LiveRelease): string {
  return `${number}${commit ? `, ${shortCommit(commit)}` : ""}${build?.commit ? `, built at ${shortCommit(build.commit)}` : ""}${changed.length > 0 ? `, except ${changed.join(", ")}` : ""}`;
}

export function releasesText(releases: readonly ReleaseView[]): string {
  return columns(releases, {
    RELEASE: ({ number }) => number,
    STATE: ({ state }) => state,
    DEPLOYED: ({ time }) => timeText(time),
    BY: ({ user, cause }) => user ?? (cause === "deploy" ? null : cause),
    COMMIT: ({ commit }) => commit && shortCommit(commit),
    NOTE: ({ reason, message, commit, build }) =>
      reason ?? ([message ?? commit?.subject, build && buildText(build)].filter(Boolean).join("; ") || null),
  });
}

function detailsText(project: string, release: ReleaseView): string {
  const { state, reason, time, user, inputs, plan, services } = release;
  const table = columns(services, {
    SERVICE: ({ name }) => name,
    VERSION: ({ version }) => version,
    IMAGE: ({ image }) => image,
    DIGEST: ({ digest }) => digest?.slice(7, 19),
  });
  return [
    escaping`${project}: ${releaseTitle(release)}\n`,
    planText(plan),
    escaping`Deployed at ${timeText(time)}${user ? ` by ${user}` : ""}; ${state}${reason ? `: ${reason}` : ""}\n`,
    inputs ? escaping`Input files: ${inputs.join(", ")}\n` : "",
    services.length > 0 ? `\n${table}` : "",
  ].join("");
}
