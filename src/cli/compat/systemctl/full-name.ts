/** The unit that somebody means: `web` is `web.service`; a pattern stays as it is. */
export function fullName(name: string): string {
  return /\.[a-z]+$|[*?[]/.test(name) ? name : `${name}.service`;
}
