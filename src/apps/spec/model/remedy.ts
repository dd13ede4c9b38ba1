/** How a problem ends. */
import { defaultProject } from "../../../cluster/trust/core/project-patterns.ts";

export interface Remedy {
  readonly advice: string;
  readonly command: string;
  /** When it happened, for a problem that only reports the past. An acknowledgement holds for this time alone. */
  readonly occurredAt?: number;
}

/** `before` leads up to the command, such as `free some space, and`. */
export function remedy(command: string, before = ""): Remedy {
  return { command, advice: `${before} run ${command}`.trimStart() };
}

export function acknowledgement(id: string, occurredAt: number, before = ""): Remedy {
  const word = /^[\w.:@/-]+$/.test(id) ? id : `'${id.replaceAll("'", "'\\''")}'`;
  return { ...remedy(`agent problem acknowledge ${word}`, before), occurredAt };
}

export function deployCommand(project: string): string {
  return project === defaultProject ? "agent deploy" : `agent deploy -p ${project}`;
}
