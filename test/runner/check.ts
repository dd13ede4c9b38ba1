/** `npm run check`, for before a commit: types and lint beside the quick tests. Under a minute, or nobody runs it. */
import process from "node:process";
import { select } from "./groups.ts";
import { runStaticChecks } from "./static-checks.ts";
import { printOutcomes, runGroups } from "./suite.ts";

const found = await runStaticChecks();
process.exitCode = printOutcomes(await runGroups(await select(["unit", "scenario"])), found);
