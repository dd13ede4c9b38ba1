/** The services world with containers, an operator (`world.call`) and a deployer (`ci`). */
import { targetOf } from "../../src/apps/replicas/exec/core/target.ts";
import { Catalog } from "../../src/apps/rollout/controller/core/catalog.ts";
import { servicesWorld, spec } from "./services-world.ts";

export const features = [
  ...["overlay", "systemd", "podman", "containers", "images", "volumes", "one-off", "operations"],
];
const pin = { digest: `sha256:${"0".repeat(64)}`, source: "registry", size: 1, architectures: [] };

export const route = (host: string, more = {}) => ({ host, port: 8080, ...more });
export const service = (name: string, { container = {}, ...more } = {}) => ({
  ...spec(name),
  unit: [],
  container: { image: "public", ...container },
  ...more,
});

export async function lookUpImage(image: string, _pull, _isDryRun, access) {
  if (image.startsWith("localhost/")) return { type: "hosts", problem: null };
  return image.startsWith("private") && access === "anonymous"
    ? { type: "failed", problem: "it is private" }
    : { type: "found", pin };
}

export async function deployerWorld(t, grant, hosts = {}) {
  const world = await servicesWorld(t, { h1: { offer: { features } }, ...hosts }, { lookUpImage });
  const as =
    (grant) =>
    (operation: string, ...args) =>
      world.callWithin(grant, operation, ...args);
  const deploy = async (call, project: string, specs, more = {}) => {
    const response = await call(
      "deploy",
      specs,
      false,
      {},
      { project, explicit: call === world.call, ...more },
    );
    await world.pass();
    return response;
  };
  return {
    world,
    as,
    ci: as(grant),
    deploy,
    enter: (name: string) => targetOf(name, new Catalog(world.view.registry), grant),
  };
}
