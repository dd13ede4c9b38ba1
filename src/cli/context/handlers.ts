/** `agent context`. */
import { existsSync, rmSync } from "node:fs";
import { errnoOf } from "../../base/errors.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import type { Handler } from "../command.ts";
import { contextOverride } from "../default-connection.ts";
import { failure } from "../errors.ts";
import { show, showList } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { contextNames, contextPath, currentContext, existingContext, selectContext } from "./contexts.ts";
import { fieldOf, readCredentials, routeOf, savePrivate, withRoute } from "./credentials-file.ts";
import { chosenRoute } from "./ssh-route.ts";

export const handleList: Handler = async (given, terminal) => {
  const { environment } = terminal;
  const current = environment.AGENT_CONTEXT || currentContext(environment);
  const contexts = contextNames(environment).map((name) => {
    const file = contextPath(name, environment);
    const text = readOrEmpty(file);
    const endpoints = fieldOf(text, "endpoints")?.split(",") ?? [];
    return { name, current: name === current, endpoints, ssh: fieldOf(text, "ssh") ?? null, file };
  });
  if (contexts.length > 0) warnOfOverride(terminal);
  return showList(given, terminal, contexts, {
    NAME: ({ name }) => name,
    CURRENT: (each) => (each.current ? "*" : ""),
    VIA: ({ ssh }) => (ssh ? "ssh" : "direct"),
    SERVERS: ({ endpoints }) => endpoints.join(),
  });
};

export const handleUse: Handler = async (given, terminal) => {
  const name = given.text("name");
  const file = existingContext(name, terminal.environment);
  selectContext(name, terminal.environment);
  warnOfOverride(terminal);
  return show(given, terminal, { name, file }, () => `Switched to the context ${name}\n`);
};

export const handleAdd: Handler = async (given, terminal) => {
  const name = given.text("name");
  const path = contextPath(name, terminal.environment);
  if (existsSync(path))
    throw failure(`the context ${name} exists; choose another name, or run agent context remove ${name}`);
  const file = readCredentials(given.text("file"));
  savePrivate(path, withRoute(file.text, chosenRoute(given.maybe("ssh"), routeOf(file))));
  return handleUse(given, terminal);
};

export const handleRemove: Handler = async (given, terminal) => {
  const name = given.text("name");
  const file = existingContext(name, terminal.environment);
  try {
    rmSync(file);
  } catch (error) {
    throw failure(`cannot delete ${file} (${errnoOf(error)})`);
  }
  if (contextNames(terminal.environment).length === 0) selectContext("", terminal.environment);
  return show(given, terminal, { name, file }, () => `Removed the context ${name}\n`);
};

export function warnOfOverride(terminal: Terminal): void {
  const override = contextOverride(terminal.environment);
  if (override) terminal.complain(`warning: ${override} takes precedence over the selected context`);
}
