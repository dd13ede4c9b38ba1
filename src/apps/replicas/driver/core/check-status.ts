/** Distinguishes a health check that a running application has rejected from one that came too early. */

/** These ask the client to try later, or come from a proxy whose application does not respond yet. */
const temporaryStatuses: readonly number[] = [408, 425, 429, 502, 503, 504];

/** The error messages of curl, BusyBox wget, GNU wget and Python's urllib. */
const clientError = /(?:returned error: (?:HTTP\/[\d.]+ )?|ERROR |response\.\.\. |HTTP Error )([45]\d\d)\b/g;
const localUrl =
  /(?:http:\/\/|\b(?:curl|wget) (?:.* )?)(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::(\d{1,5}))?(\/[\w./?=%~-]*)?(?=$|[\s"';|>)])/;

export function isRejection(status: number): boolean {
  return status >= 400 && !temporaryStatuses.includes(status);
}

/** The last HTTP error that a check's command has printed. */
export function statusInOutput(output: string): number | undefined {
  const match = [...output.matchAll(clientError)].at(-1);
  return match && Number(match[1]);
}

/** The request that a check's command sends to its own replica. Null unless the URL is literal. */
export function requestInCommand(command: readonly string[]): { port: number; path: string } | null {
  const [url, port = "80", path = "/"] = localUrl.exec(command.join(" ")) ?? [];
  return url && Number(port) < 2 ** 16 ? { port: Number(port), path } : null;
}
