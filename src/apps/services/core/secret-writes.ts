/** The values that a deploy adds to the secrets. They are part of its plan, so a deploy that is refused changes none. */

export interface SecretWrite {
  /** That of a secret, or of the internal one that holds a service's files. */
  readonly name: string;
  /** Nothing has this number yet. */
  readonly version: number;
  readonly value: Uint8Array;
  /** For a secret, its current version, or null for a new one. The versions of files replace none. */
  readonly replaces?: number | null;
}
