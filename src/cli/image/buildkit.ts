/** The parts of a Dockerfile that only BuildKit, or only a recent podman, understands. */
import { hasOwnBuildKit } from "./build-flags.ts";
import type { Builder } from "./engine.ts";

interface Feature {
  readonly name: string;
  /** Matches in an instruction whose lines are joined. */
  readonly pattern: RegExp;
  /** A release of podman that has it, as in `Builder.version`. */
  readonly podman?: number;
}

const flag = (instruction: string, text: string): RegExp =>
  new RegExp(String.raw`^\s*(?:ONBUILD\s+)?(?:${instruction})(?:\s+--\S+)*?\s+--${text}`, "i");

const features: readonly Feature[] = [
  { name: "COPY --link", pattern: flag("COPY|ADD", String.raw`link\b`), podman: 506 },
  { name: "COPY --parents", pattern: flag("COPY", "parents"), podman: 505 },
  { name: "COPY --exclude", pattern: flag("COPY|ADD", "exclude"), podman: 504 },
  { name: "COPY --chmod", pattern: flag("COPY|ADD", String.raw`chmod=\d`), podman: 300 },
  { name: "COPY --chmod with letters", pattern: flag("COPY|ADD", "chmod=[ugoa+=-]") },
  { name: "ADD --checksum", pattern: flag("ADD", "checksum"), podman: 408 },
  { name: "ADD --keep-git-dir", pattern: flag("ADD", "keep-git-dir") },
  { name: "ADD --unpack", pattern: flag("ADD", "unpack") },
  { name: "ADD of a Git repository", pattern: /^\s*ADD\s.*(\sgit@|:\/\/\S+\.git[#\s])/i, podman: 503 },
  { name: "RUN --mount", pattern: flag("RUN", "mount"), podman: 400 },
  { name: "a secret mount with env=", pattern: flag("RUN", String.raw`mount=\S*\benv=`), podman: 505 },
  { name: "RUN --network", pattern: flag("RUN", "network"), podman: 406 },
  { name: "RUN --security", pattern: flag("RUN", "security") },
  { name: "RUN --device", pattern: flag("RUN", "device") },
  { name: "a here-document", pattern: /^\s*(RUN|COPY|ADD)\b.*\s\d?<<-?["']?[a-z_]/i, podman: 500 },
];

/** podman ignores the directive, which does no harm if it names Docker's own syntax. */
const foreignSyntax = /^(?:#[^\n]*\n)*?#\s*syntax\s*=\s*(?!\S*docker\/dockerfile)\S/i;
/** How podman rejects what it does not know. It finds the features that the table lacks, and those of a Dockerfile in a Git repository. */
const syntaxError =
  /^Error: .*(only supports the --|unknown instruction|invalid (mount|filesystem) (type|option)|unknown flag|incorrect secret flag)/im;
const continuation = /\\[ \t\r]*\n/g;

export function hasBuildKit(builder: Builder): boolean {
  return builder.kind === "buildx" || hasOwnBuildKit(builder);
}

/** The features of the Dockerfile that the engine is not known to have. It may still build it, because distributions patch podman. */
export function missingFeatures(builder: Builder, text: string): string[] {
  if (hasBuildKit(builder)) return [];
  const instructions = text
    .replaceAll("\r", "")
    .replace(/^[ \t]*(#.*)?\n/gm, "")
    .replace(continuation, " ")
    .split("\n");
  const missing = features
    .filter(({ podman }) => builder.kind !== "podman" || podman === undefined || builder.version < podman)
    .filter(({ pattern }) => instructions.some((instruction) => pattern.test(instruction)));
  return [...(foreignSyntax.test(text) ? ["# syntax="] : []), ...missing.map(({ name }) => name)];
}

/**
 * The Dockerfile without the flag --link, if that is all that the engine lacks. The flag lets BuildKit reuse a layer on another base, and
 * the files are the same without it. The text of a here-document could look like an instruction, so such a file stays as it is.
 */
export function withoutLinkFlags(builder: Builder, text: string): string | undefined {
  if (missingFeatures(builder, text).join() !== "COPY --link" || /<<-?["']?[a-z_]/i.test(text))
    return undefined;
  const flags = /^[ \t]*(?:COPY|ADD)(?:(?:[ \t]|\\[ \t\r]*\n)+--[^\s\\]+)+/gim;
  return text.replace(flags, (start) => start.replace(/--link(=\w+)?(?=[\s\\]|$)/g, ""));
}

/** For the error of a failed build, whose last output is `errors`. Empty if nothing suggests that the engine lacks a feature. */
export function buildKitAdvice(builder: Builder, text: string, errors: string): string {
  const missing = missingFeatures(builder, text);
  if (missing.length === 0 && !(builder.kind === "podman" && syntaxError.test(errors))) return "";
  const lacking = missing.join(" and ") || "an instruction or flag";
  const engine = builder.kind === "podman" ? "this version of podman" : "Docker without buildx";
  return `; its Dockerfile uses ${lacking}, which ${engine} may lack, so install and start Docker with the buildx plugin and deploy with --engine docker, or rewrite those lines`;
}
