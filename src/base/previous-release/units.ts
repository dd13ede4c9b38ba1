/** The units of replicas that 0.6.0 has started. */

/**
 * True if one unit text hides the private values of a replica and the other has them. The migration to format 7 changes the text of
 * running replicas in this way, and must not restart them.
 */
export function differInHiddenValues(one: string, other: string): boolean {
  const versionOf = (text: string): string | undefined =>
    /^\[X-Replica\]\nService=.*\nVersion=.*$/m.exec(text)?.[0];
  const hidesValues = (text: string): boolean => /^Values=.*\nSettings=/m.test(text);
  const version = versionOf(one);
  return version !== undefined && version === versionOf(other) && hidesValues(one) !== hidesValues(other);
}
