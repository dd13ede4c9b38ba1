/** What the scripts that take flags share: a page for `--help`, and one line for a flag that does not exist. */
import process from "node:process";

/** Prints `usage` if that is asked for; else runs `load`, which reads process.argv itself. */
export async function runTask(usage: string, load: () => Promise<unknown>): Promise<void> {
  if (process.argv.slice(2).some((word) => word === "--help" || word === "-h")) {
    console.log(usage.trim());
    return;
  }
  try {
    await load();
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    if (!(error instanceof Error) || !code.startsWith("ERR_PARSE_ARGS")) throw error;
    console.error(`${error.message.split(". ")[0]}; --help lists the flags`);
    process.exitCode = 2;
  }
}
