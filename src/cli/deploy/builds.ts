/** Runs the builds of a deploy, and pushes their results. */
import { statSync } from "node:fs";
import type { Build } from "../../apps/formats/draft.ts";
import type { ServiceFiles } from "../../apps/formats/read.ts";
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
import { assertCanPush } from "../image/upload.ts";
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
  const plan = planBuilds(files, builds, { cluster: await assertCanPush(client), own: ownArchitecture });
  const dockerfiles = await Promise.all(plan.steps.map(({ build }) => dockerfileTextOf(build)));
  const builder = await findBuilder(
    engine,
    (each) =>
      plan.steps.every(({ build }) => !unsupported(each, build) && !drawback(each, build)) &&
      dockerfiles.every((text) => missingFeatures(each, text).length === 0),
  );
  for (const step of plan.steps) checkStep(step, builder, terminal);
  using local = new LocalBuilder(builder, terminal);
  const results = new Map<BuildStep, BuiltImage>();
  for (const step of plan.steps) {
    const { name, build, platform, bases } = step;
    const target = plan.images.find(({ steps }) => steps.includes(step));
    const isOneOfSeveral = (target?.steps.length ?? 0) > 1;
    const suffix = isOneOfSeveral || build.platforms.length > 1 ? ` for ${platform}` : "";
    terminal.out(escaping`Building ${name} with ${builder.program}${suffix}\n`);
    await terminal.flushed();
    const contexts = { ...build.contexts };
    for (const [context, base] of bases) contexts[context] = imageScheme + results.get(base)!.localName;
    const result = await local.build(name, { ...build, contexts }, platform);
    if (isOneOfSeveral && !architecturesIn(platform).includes(result.architecture))
      throw failure(
        `the build of ${name} for ${platform} produced an image for ${result.architecture}; use a base image that has this platform`,
      );
    results.set(step, result);
    if (target && (step === target.steps[0] || result.architecture === ownArchitecture))
      for (const tag of [target.image, ...(build.tags ?? [])]) await local.tag(result, tag);
    if (!target || isOneOfSeveral) await local.keep(result, `${name} ${platform}`);
  }
  const uploads = [];
  for (const { image, steps, needed } of plan.images) {
    const push = new Push(image, client, terminal);
    const sent = await push.sendBuilt(
      builder.program,
      steps.map((step) => results.get(step)!),
    );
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
