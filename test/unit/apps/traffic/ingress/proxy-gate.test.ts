/** The part of proxy.test.ts that CI runs. HAProxy 2.6 needs rules of its own to hold a response. */
import { Commands } from "../../../../../src/host/command/commands.ts";
import { runScenarios } from "./scenarios.ts";

runScenarios(!new Commands().find("haproxy") && "haproxy is not installed", "", ["gate-scenarios.ts"]);
