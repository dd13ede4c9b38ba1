/** The routes that only clients of unsupported releases use. They respond with status 410. */

const removedRoutes: readonly { readonly request: RegExp; readonly replacement: string }[] = [
  {
    request: /^POST \/argosy\/v1\/projects\/[^/]+\/(stop|start)$/,
    replacement: "PUT /argosy/v1/projects/NAME/state",
  },
];

/** The error message for a removed route; null for any other. */
export function removedRouteMessage(method: string, path: string): string | null {
  const removed = removedRoutes.find(({ request }) => request.test(`${method} ${path}`));
  return removed
    ? `this client is too old for the cluster; upgrade the client, or use ${removed.replacement}`
    : null;
}
