/** The version and commit of this program. */

/** `argosy-build VERSION [COMMIT]`, set by the build. The prefix lets tests find the version among the executable's other strings. */
declare const __ARGOSY_BUILD__: string | undefined;

const [, version, commit] = typeof __ARGOSY_BUILD__ === "undefined" ? [] : __ARGOSY_BUILD__.split(" ");

/** The version in package.json, or `0.0.0-source` when run from source. */
export const agentVersion: string = version ?? "0.0.0-source";

/** The command line sends it with each request, so that a later release can reject a client that is too old. */
export const userAgent: string = `argosy/${agentVersion}`;

/** Ends in `-dirty` if the sources had uncommitted changes. Null if the build could not determine it. */
export const agentCommit: string | null = commit || null;
