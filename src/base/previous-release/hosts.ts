/** Tells hosts of the previous release from older ones. Neither reports a format, so their version stands for it. */
import { lowestFormat } from "../format.ts";

export const previousRelease = "0.6.0";

export interface HostRelease {
  readonly version?: string | undefined;
  readonly knownFormat?: number | undefined;
}

export function isTooOld({ version = "" }: HostRelease): boolean {
  return /^0\.[1-5]\./.test(version);
}

/** The highest format that a host or an executable knows. A host's record keeps its `knownFormat` when a leader of 0.6.0 updates it. */
export function formatKnownTo(host: HostRelease): number {
  if (isTooOld(host)) return 0;
  if (host.version?.startsWith("0.6.")) return lowestFormat;
  return host.knownFormat ?? lowestFormat;
}

/** `subject` is the host's name, or "this host". */
export function tooOldProblem(subject: string, { version }: HostRelease): string {
  return `${subject} runs ${version}, and only ${previousRelease} can be upgraded to this release; upgrade all hosts to ${previousRelease} first`;
}
