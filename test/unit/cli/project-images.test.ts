/** Which name a built image gets when operators and deployers take turns. */
import { test } from "tap";
import { withProjectImages } from "../../../src/cli/deploy/project-images.ts";

const ofOperator = "localhost/shop-web";
const ofDeployer = "localhost/shop.project/shop-web:latest";

async function imageOf(role, running, { builds = false, only = undefined } = {}) {
  const files = {
    specs: [
      { name: "web", container: { image: ofOperator }, dependsOn: [] },
      { name: "worker", container: { image: ofOperator }, dependsOn: [] },
      { name: "other", dependsOn: ["web"] },
    ],
    sources: new Map([["web", { build: {} }]]),
    application: { project: "shop", only },
  };
  const responses = {
    "GET /argosy/v1/whoami": role === "deployer" ? { projects: ["shop"] } : {},
    "GET /argosy/v1/services": {
      services: running ? [{ name: "web.shop", version: 1, image: running }] : [],
    },
  };
  const client = { call: async (route) => responses[route] };
  const [web] = await withProjectImages(files, client, { flag: () => builds });
  return web.container.image;
}

test("only a build changes a service to the other role's image", async (t) => {
  t.equal(await imageOf("operator", null), ofOperator);
  t.equal(await imageOf("operator", ofDeployer), ofDeployer);
  t.equal(await imageOf("operator", ofDeployer, { only: ["worker"] }), ofDeployer);
  t.equal(await imageOf("operator", ofDeployer, { builds: true }), ofOperator);
  t.equal(await imageOf("deployer", null), ofDeployer);
  t.equal(await imageOf("deployer", ofOperator, { builds: true }), ofDeployer);
  await t.rejects(imageOf("deployer", ofOperator), /an operator built .*; add --build/);
  await t.resolves(imageOf("deployer", ofOperator, { only: ["other"] }));
});
