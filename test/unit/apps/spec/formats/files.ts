import { join } from "node:path";
import { ServiceFileError } from "../../../../../src/apps/spec/formats/problems.ts";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";
import { directoryWith } from "../../replicas/images/mock-registry.ts";

/** Writes the files, and reads those that define services. `said` has the errors or the notes. */
export async function read(
  t,
  files: Record<string, string | Buffer>,
  prepare = (_directory: string) => {},
  options = {},
) {
  const directory = directoryWith(t, files);
  prepare(directory);
  const paths = Object.keys(files)
    .filter((name) => /\.(yaml|container)$/.test(name))
    .map((name) => join(directory, name));
  try {
    const result = await readServiceFiles(paths, { environment: {}, ...options });
    return { ...result, said: result.notes.join("\n") };
  } catch (error) {
    if (!(error instanceof ServiceFileError)) throw error;
    return { said: error.message };
  }
}

/** The services are called a, b and c. */
export function compose(services: string | string[], rest = "volumes: {v: }") {
  const lines = [services].flat().map((keys, index) => `  ${"abc"[index]}: {image: app, ${keys}}\n`);
  return { "c.yaml": `services:\n${lines.join("")}${rest}` };
}

export const quadlet = (lines: string, name = "a") => ({
  [`${name}.container`]: `[Container]\nImage=app\n${lines}\n`,
});
