/** What the model learns from a cluster, and its verdict. */
import type { Mount } from "./steps.ts";

export interface Start {
  readonly type: "start";
  readonly id: string;
  readonly service: string;
  readonly slot: number;
  readonly host: string;
  /** Its service has Primary=. */
  readonly isMember?: boolean;
  /** The tokens in the image's VOLUME, or those that the volume on that path has from there. */
  readonly imageData?: { readonly found: readonly string[]; readonly isMounted: boolean };
  /** The version of the secret's value. */
  readonly secret?: number | undefined;
  readonly mounts: readonly (Mount & { readonly found: readonly string[] })[];
}

/** A process that is killed writes no last token. */
export type ProcessEvent = Start | { readonly type: "stop" | "kill"; readonly id: string };

export interface Result {
  /** A refused command has changed nothing. A failed one was accepted first. */
  readonly outcome: "done" | "failed" | "refused";
  readonly problem?: string;
  /** It failed because the user cancelled it. */
  readonly isCancelled?: boolean;
  readonly changes?: readonly {
    readonly name: string;
    readonly version: number;
    readonly warnings?: readonly string[];
  }[];
  readonly notes?: readonly string[];
  readonly orphans?: readonly string[];
  readonly removed?: readonly string[];
  /** The IDs of the volumes that a task has changed. */
  readonly volumes?: readonly string[];
}

/** What `agent secret list` and `agent service history` show. */
export interface SecretStatus {
  readonly current: number;
  /** The deployed versions that an update of the secret has made, by service. */
  readonly rolled: ReadonlyMap<string, number>;
}

export class Violation extends Error {
  readonly rule: string;

  constructor(rule: string, detail: string) {
    super(`${rule}: ${detail}`);
    this.rule = rule;
  }
}
