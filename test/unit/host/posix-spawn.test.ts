import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import koffi, { type LibraryHandle } from "koffi";
import { test } from "tap";
import { posixSpawn } from "../../../src/host/posix-spawn.ts";

const libc = koffi.load(null);
const beforeGlibc234 = {
  func(declaration: string) {
    if (declaration.includes("addclosefrom_np")) throw new Error("Cannot find function");
    return libc.func(declaration);
  },
} as LibraryHandle;

for (const [name, library] of Object.entries({ "this glibc": libc, "an older glibc": beforeGlibc234 }))
  test(`with ${name}, a child inherits only the descriptors that it is given`, async (t) => {
    const path = join(t.testdir({}), "out");
    const out = openSync(path, "w");
    // Without O_CLOEXEC, like the files of LevelDB.
    const stray = libc.func("int dup(int)")(out);
    const request = { path: "/bin/ls", argv: ["ls", "/proc/self/fd"], environment: [], freshSignals: true };
    const pid = await posixSpawn(library)({ ...request, descriptors: [out, out, out] });
    libc.func("int waitpid(int, void *, int)")(pid, null, 0);
    for (const descriptor of [out, stray]) closeSync(descriptor);
    t.equal(readFileSync(path, "utf8"), "0\n1\n2\n3\n", "3 is the directory that ls reads");
  });
