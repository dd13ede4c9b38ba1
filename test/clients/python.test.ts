/** grpcio and, for the v2 API, python-etcd as clients (test/clients/python), in an environment of their own. */
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { clientsDirectory, run } from "./build.ts";
import { foreignClientTest, protoDirectory } from "./foreign-client.ts";

foreignClientTest({
  language: "Python",
  tools: ["python3"],
  async build(cache) {
    const python = await environment(join(cache, "venv"));
    const stubs = join(cache, "stubs");
    await mkdir(stubs, { recursive: true });
    const files = ["kv.proto", "auth.proto", "rpc.proto", "lock.proto"];
    const out = [`--python_out=${stubs}`, `--grpc_python_out=${stubs}`];
    await run(python, ["-m", "grpc_tools.protoc", `-I${protoDirectory}`, ...out, ...files]);
    const program = join(clientsDirectory, "python", "client.py");
    return { command: python, args: (endpoint) => [program, endpoint, stubs] };
  },
});

foreignClientTest({
  language: "Python",
  tools: ["python3"],
  checks: ["files", "directories", "ttl", "watch", "lock", "cluster"].map((name) => `v2 ${name}`),
  async build(cache) {
    const program = join(clientsDirectory, "python", "v2.py");
    return { command: await environment(join(cache, "venv")), args: (endpoint) => [program, endpoint] };
  },
});

/** The interpreter of a virtual environment with what requirements.txt names; made again when that changes. */
async function environment(directory: string): Promise<string> {
  const requirements = join(clientsDirectory, "python", "requirements.txt");
  const wanted = await readFile(requirements, "utf8");
  const python = join(directory, "bin", "python");
  const done = join(directory, "installed.txt");
  if (existsSync(done) && (await readFile(done, "utf8")) === wanted && existsSync(python)) return python;
  await rm(directory, { recursive: true, force: true });
  // Installing pip costs more than the requirements. Since 22.3, the machine's pip can install into another environment.
  const hasPip = (await run("python3", ["-m", "pip", "--help"]).catch(() => "")).includes("--python ");
  await run("python3", ["-m", "venv", ...(hasPip ? ["--without-pip"] : []), directory]);
  const [command, ...pip] = hasPip ? ["python3", "-m", "pip", "--python", python] : [python, "-m", "pip"];
  // Most of the installed modules are never imported.
  const flags = ["--quiet", "--disable-pip-version-check", "--no-compile"];
  await run(command, [...pip, "install", ...flags, "-r", requirements]);
  await writeFile(done, wanted);
  return python;
}
