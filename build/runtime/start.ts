/**
 * The executable's main script. It runs one of two builds of the program (../bundle.ts). Loading the whole one takes longer than most
 * commands do, so they run in the client build, which lacks the agent.
 */
import { basename, dirname } from "node:path";
import { getRawAsset } from "node:sea";
import { Script } from "node:vm";

function run(name: "agent" | "client"): void {
  const asset = (suffix: string): Buffer => Buffer.from(getRawAsset(`${name}.${suffix}`) as ArrayBuffer);
  const cache = asset("cache");
  const script = new Script(asset("js").toString("latin1"), {
    filename: `${name}.js`,
    ...(cache.length > 0 && { cachedData: cache }),
  });
  script.runInThisContext()(require, process.execPath, dirname(process.execPath), () => run("agent"));
}

// Only a shortcut: the client build starts the whole one when it reaches a command that it lacks.
const isServer = process.argv[2] === "run" || ["etcd", "flanneld"].includes(basename(process.argv0));
run(isServer ? "agent" : "client");
