/** An old agent runs a staged executable with `version --formats`, and stops its upgrade if that fails. A script stands in for its file. */
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { previousRelease } from "../../src/base/previous-release/hosts.ts";
import { attempt } from "../lab/command.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";

test("a staged executable refuses a host older than the previous release", { skip: notBuilt }, async (t) => {
  const directory = join(t.testdir(), ".argosy-upgrade");
  const staged = join(directory, "staged");
  mkdirSync(directory);
  copyFileSync(builtExecutable, staged);
  const stageBeside = (version: string) => {
    writeFileSync(join(directory, "original"), `#!/bin/sh\necho '{"version":"${version}"}'\n`, {
      mode: 0o755,
    });
    return attempt([staged, "version", "--output=json", "--formats"]);
  };
  // Release 0.3.0 prints 0.2.0-dev.
  for (const version of ["0.2.0-dev", "0.4.0", "0.5.0"])
    t.match(await stageBeside(version), {
      code: 1,
      stdout: /^$/,
      stderr: `this host runs ${version}, and only ${previousRelease} can be upgraded to this release; upgrade all hosts to ${previousRelease} first`,
    });
  t.match(await stageBeside(previousRelease), { code: 0, stdout: '"formats"', stderr: /^$/ });
});
