/**
 * Real images for lab hosts: databases, proxies, web applications and restic (image-recipes.ts). They are built once per machine
 * from Debian's packages, which are downloaded but not installed. Building needs no container engine.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";
import { attempt, must } from "./command.ts";
import { diskPath } from "./host-script.ts";
import type { Host } from "./hosts.ts";
import { debian13Recipes, type ImageName, type Recipe, recipes } from "./image-recipes.ts";
import { configurePodman, podmanSkipReason } from "./podman.ts";

const sets = { default: recipes, "debian-13": debian13Recipes };
type ImageSet = keyof typeof sets;

function cacheOf(set: ImageSet): string {
  const hash = createHash("sha256")
    .update(JSON.stringify(sets[set]))
    .update(readFileSync(import.meta.filename));
  return join(homedir(), ".cache", "argosy-test", "images", hash.digest("hex").slice(0, 16));
}

/** Builds the images unless they are cached. Returns why they are not available, or undefined. */
export async function imagesSkipReason(set: ImageSet = "default"): Promise<string | undefined> {
  const cache = cacheOf(set);
  const reason = podmanSkipReason();
  if (reason || existsSync(cache)) return reason;
  mkdirSync(dirname(cache), { recursive: true });
  // Concurrent tests wait for one build.
  return (await must(["flock", `${cache}.lock`, process.execPath, import.meta.filename, set])) || undefined;
}

/** Returns why the images cannot be built, or undefined. */
async function buildAll(set: ImageSet): Promise<string | undefined> {
  const cache = cacheOf(set);
  if (existsSync(cache)) return undefined;
  const work = mkdtempSync(`${cache}.part-`);
  try {
    const problem = await download(set, work);
    if (problem) return `cannot download the packages of the lab's images (try apt-get update): ${problem}`;
    mkdirSync(join(work, "images"));
    for (const [name, recipe] of Object.entries(sets[set])) await build(name, recipe, work);
    renameSync(join(work, "images"), cache);
    return undefined;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Configures podman on the hosts. Only the first unpacks the images; the others get hard links to its layers, or copies on a drive. */
export async function installImages(hosts: readonly Host[], names: readonly ImageName[]): Promise<void> {
  const [first, ...others] = hosts;
  for (const host of hosts) configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
  for (const name of names) {
    const archive = join(cacheOf(name in recipes ? "default" : "debian-13"), `${name}.tar`);
    first!.provide(archive);
    await first!.must(["podman", "load", "--quiet", "--input", archive]);
  }
  const copy = `mkdir -p "$2"; cp -a "$1"/overlay-{images,layers} "$2"
    if [ "$(stat -c %d "$1")" = "$(stat -c %d "$2")" ]; then cp -al "$1/overlay" "$2"; else cp -a "$1/overlay" "$2"; fi`;
  for (const host of others) await bash(copy, "/", `${first!.disk}/containers`, `${host.disk}/containers`);
}

function bash(script: string, directory: string, ...words: readonly string[]): Promise<string> {
  return must([
    "env",
    "-C",
    directory,
    "bash",
    "-euo",
    "pipefail",
    "-c",
    `umask 022\n${script}`,
    "bash",
    ...words,
  ]);
}

/**
 * Returns apt's options for package lists in `work`, from this machine's mirror. Without the security updates, PostgreSQL would be older
 * than in the other images, and could not restore a dump of their data.
 */
async function debian13Options(work: string): Promise<string[]> {
  const script = `mkdir -p lists/partial
    add() {
      mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Label: $1" | sed -n 1p)
      echo "deb [target=Packages check-valid-until=no] \${mirror:-http://deb.debian.org/\${1,,}} $2 main" >>sources.list
    }
    add Debian trixie; add Debian bookworm; add Debian-Security bookworm-security`;
  await bash(script, work);
  return [
    `-oDir::Etc::sourcelist=${work}/sources.list`,
    "-oDir::Etc::sourceparts=-",
    `-oDir::State::lists=${work}/lists`,
    `-oDir::Cache=${work}`,
  ];
}

/** Unpacks the packages and the libraries that they depend on into `work`/packages. Returns apt's error, if any. */
async function download(set: ImageSet, work: string): Promise<string | undefined> {
  const apt = ["apt-get"];
  if (set === "debian-13") {
    apt.push(...(await debian13Options(work)));
    const update = await attempt([...apt, "-qq", "update"]);
    if (update.code !== 0) return update.stderr.trim();
  }
  const wanted: string[] = [
    "busybox-static",
    ...Object.values<Recipe>(sets[set]).flatMap(({ packages }) => packages),
  ];
  const onEmptySystem = ["--simulate", "--no-install-recommends", "-o", "Dir::State::status=/dev/null"];
  const plan = await attempt([...apt, ...onEmptySystem, "-o", "Dir::Cache::pkgcache=", "install", ...wanted]);
  if (plan.code !== 0) return plan.stderr.trim();
  const isNeeded = (name: string): boolean =>
    wanted.includes(name) ||
    /^(lib(?!llvm|z3|.*perl|apache)|zlib|php\d|python3|postgresql-(client-)?\d)/.test(name);
  const names = [...plan.stdout.matchAll(/^Inst (\S+)/gm)].map(([, name]) => name!).filter(isNeeded);
  const fetched = await attempt(["env", "-C", work, ...apt, "-qq", "download", ...names]);
  if (fetched.code !== 0) return fetched.stderr.trim();
  await bash('for file in *.deb; do dpkg-deb --extract "$file" packages; done', work);
  return undefined;
}

/** In the image's root, with the unpacked packages as $1. Their own loader finds the libraries, and fails if one is missing. */
const addLibraries = `
loader=$(find "$1" -type f -name 'ld-linux*.so*' -print -quit)
search=$(printf '%s:' "$1"/{,usr/}lib/*-linux-gnu)
find usr -type f | while read -r file; do
  read -r -n 4 magic <"$file" || continue
  if [ "\${magic:1}" = ELF ]; then "$loader" --inhibit-cache --library-path "$search" --list "$file"; fi
done | awk '$2 == "=>" { print $1, $3 }' | sort -u | while read -r name path; do
  case $name in /*) install -D "$path" ".$name" ;; *) install -D "$path" "lib/$name" ;; esac
done`;

const addBusybox = `
install -d bin etc run var usr/local/bin
install -d -m 1777 tmp
ln -s ../run var/run
install "$(find "$1" -type f -path '*/bin/busybox' -print -quit)" bin
env -i "$(command -v chroot)" . /bin/busybox --install -s /bin`;

/** Writes `work`/images/`name`.tar, in the format of `docker save`. */
async function build(name: string, recipe: Recipe, work: string): Promise<void> {
  const { tag, paths, files = {}, user, script = "", config } = recipe;
  const [directory, packages] = [join(work, name), join(work, "packages")];
  const root = join(directory, "root");
  await bash(`mkdir -p "$1"; cp -a --parents ${paths.join(" ")} "$1"`, packages, root);
  await bash(`${addLibraries}\n${addBusybox}`, root, packages);
  const users = [["root", 0], ["nobody", 65534], ...(user ? [user] : [])];
  writeFileSync(
    join(root, "etc/passwd"),
    users.map(([name, id]) => `${name}:x:${id}:${id}::/:/bin/sh\n`).join(""),
  );
  writeFileSync(join(root, "etc/group"), users.map(([name, id]) => `${name}:x:${id}:\n`).join(""));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  }
  const sum = await bash(`${script}\ntar --numeric-owner -c . | tee ../layer.tar | sha256sum`, root);
  const created = new Date().toISOString();
  const image = {
    architecture: process.arch === "x64" ? "amd64" : process.arch,
    os: "linux",
    created,
    config: { ...config, Env: ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin", ...(config.Env ?? [])] },
    // podman cannot build several steps on an image whose layer has no history.
    history: [{ created }],
    rootfs: { type: "layers", diff_ids: [`sha256:${sum.slice(0, 64)}`] },
  };
  const manifest = [{ Config: "config.json", RepoTags: [tag], Layers: ["layer.tar"] }];
  writeFileSync(join(directory, "config.json"), JSON.stringify(image));
  writeFileSync(join(directory, "manifest.json"), JSON.stringify(manifest));
  await bash(`tar -cf ../images/${name}.tar manifest.json config.json layer.tar`, directory);
}

if (import.meta.main) process.stdout.write((await buildAll(process.argv[2] as ImageSet)) ?? "");
