/** grpc-java as a client (test/clients/java), built by Maven. */
import { createHash } from "node:crypto";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { clientsDirectory, run } from "./build.ts";
import { foreignClientTest, protoDirectory } from "./foreign-client.ts";

/** For programs that end after seconds: no time for the second compiler, nor for collecting in several threads. */
const brief = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

foreignClientTest({
  language: "Java",
  tools: ["java", "javac", "mvn"],
  async build(cache) {
    const [pom, source] = ["pom.xml", "Client.java"].map((name) => join(clientsDirectory, "java", name));
    const hash = createHash("sha256").update(await run("java", ["--version"]));
    for (const file of [pom, source, ...globSync(`${protoDirectory}/*`).sort()])
      hash.update(readFileSync(file));
    const target = join(cache, hash.digest("hex"));
    const done = join(target, "done");
    const places = [`-Dmaven.repo.local=${join(cache, "repository")}`, `-DbuildDirectory=${target}`];
    if (!existsSync(done)) {
      await run("mvn", ["--quiet", "--batch-mode", ...places, "-f", pom, "process-classes"], {
        env: { ...process.env, MAVEN_OPTS: brief.join(" ") },
      });
      writeFileSync(done, "");
    }
    const classes = `${join(target, "classes")}:${join(target, "dependency", "*")}`;
    return { command: "java", args: (endpoint) => [...brief, "-cp", classes, "Client", endpoint] };
  },
});
