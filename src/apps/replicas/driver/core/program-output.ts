/**
 * Old agents stored a program's output with a replica's problem, and it may contain a secret. These are all the
 * forms that they produced, so the list does not grow: a current agent writes such output to the replica's log.
 */
const summaries = [
  /exec health check failed: (?:exited with status \d+|killed by a signal)/,
  /failed to (?:pull|look up) image \S+/,
  /\b(?:systemctl|unshare|umount) failed/,
  /\b(?:start|stop) \S+@\d+\.service/,
];

/** The event of a failed rollout ends with its consequence, which is kept. */
const withOutput = new RegExp(
  `(${summaries.map(({ source }) => source).join("|")}): .*?(; rolling back|; paused)?$`,
  "s",
);

/** `text` is a replica's problem, or a message that ends with one. */
export function withoutProgramOutput(text: string): string {
  return text.replace(withOutput, "$1$2");
}
