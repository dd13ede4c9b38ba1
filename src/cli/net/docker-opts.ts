/** `agent net docker-opts`, and the program mk-docker-opts.sh: options for Docker's daemon out of subnet.env. */
import { readFile, writeFile } from "node:fs/promises";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { replaceFile, resolveLinks } from "../../host/replace-file.ts";
import { dockerOptions } from "../../network/core/docker-options.ts";
import type { Handler } from "../command.ts";
import { failure, unusableFile, usageError } from "../errors.ts";
import { show } from "../output.ts";
import { isRoutedElsewhere } from "./kernel-routes.ts";

export const handleDockerOpts: Handler = async (given, terminal) => {
  const key = given.text("key");
  if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(key)) throw usageError(`--key: "${key}" is not a valid variable name`);
  const path = given.text("subnet-file");
  const subnetEnv = await readSubnetEnv(path);
  const verdict = dockerOptions(subnetEnv, {
    individual: given.flag("individual"),
    combined: given.flag("combined"),
    key,
    ipMasq: !given.flag("omit-ip-masq"),
  });
  if (!verdict.ok) throw failure(`${path}: ${verdict.problem}`);
  if (await isRoutedElsewhere(subnetEnv)) {
    throw failure(
      `${path} is out of date: its subnet is routed to another host; start the agent to rewrite the file`,
    );
  }
  const output = given.maybe("output-file");
  if (output !== undefined) await write(output, verdict.text);
  return show(given, terminal, verdict.variables, () => (output === undefined ? verdict.text : ""));
};

async function readSubnetEnv(path: string): Promise<string> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    const missing = errnoOf(error) === "ENOENT";
    const advice = 'does not exist yet; run "agent net status" to see why the network is not ready';
    throw unusableFile(
      path,
      missing ? `${path} ${advice}` : `cannot read ${path}: ${messageOf(error)}`,
      error,
    );
  }
}

async function write(path: string, text: string): Promise<void> {
  try {
    if (path.startsWith("/dev/")) await writeFile(path, text);
    else await replaceFile(await resolveLinks(path), text, { mode: 0o644 });
  } catch (error) {
    throw unusableFile(path, `cannot write ${path}: ${messageOf(error)}`, error);
  }
}
