/** Runs the builds of a deploy, and pushes their results. */
import { statSync } from "node:fs";
import type { Build } from "../../apps/spec/formats/draft.ts";
import type { ServiceFiles } from "../../apps/spec/formats/read.ts";
import { familiarName } from "../../apps/spec/model/image.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { failure } from "../errors.ts";
import { dockerfileTextOf, LocalBuilder } from "../image/build.ts";
import { drawback, ignoredKeys, unsupported } from "../image/build-flags.ts";
import { missingFeatures } from "../image/buildkit.ts";
import { type Builder, findBuilder, ownArchitecture } from "../image/engine.ts";
import { architecturesIn } from "../image/platform.ts";
import { type BuiltImage, Push, pushedText } from "../image/push.ts";
import { imageScheme } from "../image/short-names.ts";
import { assertCanPush, type Sent } from "../image/upload.ts";
import type { Terminal } from "../terminal.ts";
import { type BuildStep, planBuilds } from "./build-plan.ts";

/** BuildKit's limit. */
const secretBytesMax = 500 * 1024;

/** `builds` is by image. No tag of the cluster moves unless every build has succeeded. Returns the digest of each image. */
export async function buildAndPush(
  {
    files,
    builds,
    engine,
  }: { files: ServiceFiles; builds: ReadonlyMap<string, Build>; engine: string | undefined },
  client: ApiClient,
  terminal: Terminal,
): Promise<Map<string, string>> {
  const cluster = await assertCanPush(client);
  const dockerfiles = new Map<Build, string>();
  for (const build of [
    ...builds.values(),
    ...[...files.sources.values()].flatMap((each) => each.build ?? []),
  ])
    if (!dockerfiles.has(build)) dockerfiles.set(build, await dockerfileTextOf(build));
  const plan = planBuilds(files, builds, { cluster, own: ownArchitecture, dockerfiles });
  const builder = await findBuilder(
    engine,
    (each) =>
      plan.steps.every(({ build }) => !unsupported(each, build) && !drawback(each, build)) &&
      plan.steps.every(({ build }) => missingFeatures(each, dockerfiles.get(build)!).length === 0),
  );
  for (const step of plan.steps) checkStep(step, builder, terminal);
  using local = new LocalBuilder(builder, terminal);
  const results = new Map<BuildStep, BuiltImage>();
  for (const step of plan.steps) {
    const { name, build, platform, bases } = step;
    const targets = plan.images.filter(({ steps }) => steps.includes(step));
    const isOneOfSeveral = targets.some(({ steps }) => steps.length > 1);
    const names = targets.map(({ image }) => familiarName(image)).join(", ") || name;
    const suffix = isOneOfSeveral || build.platforms.length > 1 ? ` for ${platform}` : "";
    terminal.out(escaping`Building ${names} with ${builder.program}${suffix}\n`);
    await terminal.flushed();
    const contexts = { ...build.contexts };
    for (const [context, base] of bases) contexts[context] = imageScheme + results.get(base)!.localName;
    const result = await local.build(name, { ...build, contexts }, platform);
    if (isOneOfSeveral && !architecturesIn(platform).includes(result.architecture))
      throw failure(
        `the build of ${name} for ${platform} produced an image for ${result.architecture}; use a base image that has this platform`,
      );
    results.set(step, result);
    for (const { image, steps } of targets)
      if (step === steps[0] || result.architecture === ownArchitecture)
        for (const tag of [image, ...(builds.get(image)!.tags ?? [])]) await local.tag(result, tag);
    if (targets.length === 0 || isOneOfSeveral) await local.keep(result, `${name} ${platform}`);
  }
  const uploads = [];
  // The cluster's repositories share their content, so a second name needs only its tag.
  const sentBySteps = new Map<string, Sent>();
  for (const { image, steps, needed } of plan.images) {
    const push = new Push(image, client, terminal);
    const built = steps.map((step) => results.get(step)!);
    const key = built.map(({ localName }) => localName).join();
    const sent = sentBySteps.get(key) ?? (await push.sendBuilt(builder.program, built));
    sentBySteps.set(key, sent);
    uploads.push({ image, push, sent, needed });
  }
  // Nothing slow may come between the tags and the deploy, because another deploy can move them.
  local[Symbol.dispose]();
  const digests = new Map<string, string>();
  for (const { image, push, sent, needed } of uploads) {
    const pushed = await push.tag(sent, needed, true);
    terminal.out(pushedText(pushed));
    digests.set(image, pushed.digest);
  }
  return digests;
}

function checkStep({ name, build }: BuildStep, builder: Builder, terminal: Terminal): void {
  const problem = unsupported(builder, build);
  if (problem) throw failure(`cannot build ${name}: ${problem}`);
  for (const secret of build.secrets ?? []) {
    if (!("file" in secret)) continue;
    const found = statSync(secret.file, { throwIfNoEntry: false });
    if (!found || found.isDirectory() || found.size > secretBytesMax)
      throw failure(
        `cannot build ${name}: the secret ${secret.id} needs the file ${secret.file}; create it, with at most ${secretBytesMax / 1024} KiB`,
      );
  }
  for (const variable of build.unsetVariables ?? [])
    terminal.complain(
      `agent: warning: the variable ${variable} is not set, so ${name} is built without that secret`,
    );
  const warning = drawback(builder, build);
  if (warning) terminal.complain(`agent: warning: ${warning}`);
  for (const key of ignoredKeys(builder, build))
    terminal.complain(
      `agent: note: an entry in build.${key} of ${name} is ignored, because it needs Docker with buildx`,
    );
}
