/** `agent deploy`. */
import type { Action } from "../command.ts";
import {
  explicitList,
  explicitSwitch,
  explicitValue,
  forceRolloutOption,
  rolloutOptions,
  startEmptyOption,
} from "../common-options.ts";
import { engineOption } from "../image/index.ts";
import { projectOption } from "../project/index.ts";

/** For every command that reads Compose files. */
export const inputOptions: Action["options"] = {
  "env-file": {
    type: "string",
    isRepeatable: true,
    describe:
      "File of variables for Compose files, which can also name them and the project; can be repeated",
    defaultDescription: ".env",
  },
  "project-directory": explicitValue(
    "Directory for relative paths, .env and the project's name",
    "that of the first Compose file",
  ),
  "drop-inputs": explicitSwitch("Deploy although a Compose file or env file of the last deploy is missing"),
};

export const deploy: Action = {
  name: "deploy",
  positionals: "[file..]",
  summary: "Deploy services from unit, Quadlet or Compose files, and wait until they are healthy",
  options: {
    ...projectOption("Deploy as this project, whatever name the file has"),
    "compose-file": {
      type: "string",
      alias: "f",
      isRepeatable: true,
      noVariable: true,
      describe: "Compose file; repeat it to merge overrides",
      defaultDescription: "COMPOSE_FILE, or the nearest compose.yaml and its override",
    },
    profile: explicitList("Compose profile to enable; can be repeated"),
    service: explicitList(
      "Deploy only this service, and its dependencies that do not run yet; can be repeated",
    ),
    prune: explicitSwitch("Remove the services that the files no longer define"),
    replace: explicitSwitch("Take over services of the same name from another application"),
    ...startEmptyOption,
    "share-hosts": explicitSwitch(
      "Add a route although a deployer's service in another project would receive a part of its requests",
    ),
    lifetime: explicitValue(
      "Delete the project with its data this long after its last deploy, such as 72h or 7d; 0 keeps it",
      "the project's present one",
    ),
    confirm: explicitValue("Name of the project, to give an existing one its first --lifetime"),
    "dry-run": { type: "boolean", describe: "Show the changes and the placement without deploying" },
    "show-values": explicitSwitch(
      "Show variables, arguments and labels in a dry run; they may contain passwords",
    ),
    build: {
      type: "boolean",
      describe: "Build the services that have build:, and push their images to the cluster",
    },
    pull: {
      type: "boolean",
      describe: "Roll out the images that tags have moved to, even if the files are unchanged",
    },
    "images-from": explicitValue(
      "Use the images that this other project runs, instead of building or pulling them",
    ),
    message: { type: "string", alias: "m", noVariable: true, describe: "Text to record with the release" },
    ...engineOption,
    ...inputOptions,
    ...forceRolloutOption,
    verbose: explicitSwitch(
      "Show each service's version and replicas, and the notes that earlier deploys have shown",
    ),
    ...rolloutOptions,
  },
  examples: [
    ["deploy web.service", "Deploy a program; a failed rollout is rolled back"],
    ["deploy web.container db.container", "Deploy two containers, which succeed or roll back together"],
    ["deploy --build compose.yaml", "Build here, send the new layers to the cluster, and roll out"],
    ["deploy -p staging -f compose.yaml -f staging.yaml", "Deploy a separate copy, with overrides"],
    ["deploy --env-file production.env", "Deploy the project and the files that production.env names"],
    ["deploy -p shop --images-from staging", "Ship the images that were tested in staging"],
    ["deploy --service web", "Deploy one service of compose.yaml, and leave the others as they are"],
    ["deploy compose.yaml --dry-run", "Show what would change"],
  ],
  load: async () => (await import("./handler.ts")).handleDeploy,
};
