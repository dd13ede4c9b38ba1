/** The proxy with the machine's HAProxy. */
import { Commands } from "../../../../../src/host/command/commands.ts";
import { runScenarios } from "./scenarios.ts";

runScenarios(!new Commands().find("haproxy") && "haproxy is not installed");
