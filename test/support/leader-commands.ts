/** The declared routes as commands, for tests that have no HTTP server. */
import { volumeRoutes } from "../../src/apps/data/volumes/api/routes.ts";
import { projectRoutes } from "../../src/apps/deploy/projects/api/routes.ts";
import { serviceRoutes } from "../../src/apps/deploy/services/api/routes.ts";

const routes = new Map(
  [serviceRoutes, projectRoutes, volumeRoutes].flatMap((group) =>
    group.routes.map((route) => [route.key, route]),
  ),
);

/** `key` is without /argosy/v1, as in `POST /deploys`. */
export function commandOf(key: string) {
  return routes.get(key.replace(" ", " /argosy/v1"));
}

/** Sends a request to the leader, as the route's handler does. */
export function send(leader, key: string, request = {}) {
  return leader.send(commandOf(key), { params: {}, query: {}, body: {}, ...request });
}

/** What the agent with this `leader` responds to a forwarded command. */
export async function receive(leader, url: string, body: unknown) {
  return commandOf(`POST /engine/${url.split("/").at(-1)}`).handle({ body }, { leader });
}
