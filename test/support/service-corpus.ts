/** Compose and Quadlet files like those of public projects. The first line of each names its services, or what an error must name. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const directory = join(import.meta.dirname, "service-files");

export const serviceCorpus = readdirSync(directory)
  .filter((name) => /\.(yaml|container)$/.test(name))
  .map((name) => {
    const file = join(directory, name);
    const [, outcome, words] = /^# (deploys|refused): (.+)/.exec(readFileSync(file, "utf8"))!;
    return { name, file, deploys: outcome === "deploys", words: words!.split(" ") };
  });
