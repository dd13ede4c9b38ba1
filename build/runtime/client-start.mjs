#!/usr/bin/env node
/** The npm client's command. npm only warns about `engines`, so this file must run on any Node. */
import { homedir } from "node:os";

const [major, minor] = process.versions.node.split(".").map(Number);
if (major < 22 || (major === 22 && minor < 15)) {
  console.error(`agent: Node ${process.versions.node} is too old; install Node 22.15 or later`);
  process.exit(1);
}
if (process.platform === "win32" && !process.env.HOME) process.env.HOME = homedir();
import("./lib/main.js");
