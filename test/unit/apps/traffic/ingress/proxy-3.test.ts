/** The proxy with HAProxy 3, as in the default image. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { runScenarios } from "./scenarios.ts";

const directory = join(homedir(), ".cache/argosy-test/haproxy-3");

runScenarios(!existsSync(directory) && `HAProxy 3 is not in ${directory}; .ci/run unpacks it`, directory);
