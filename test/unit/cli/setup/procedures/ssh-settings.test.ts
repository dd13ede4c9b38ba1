/** The settings that OpenSSH itself ends up with, for a user's configuration. */
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { connect } from "node:tls";
import { test } from "tap";
import { parseSshConfig, sshSettings } from "../../../../../src/cli/setup/procedures/core/ssh-settings.ts";
import { readConfiguration } from "../../../../../src/cli/setup/procedures/ssh/configuration.ts";
import { SshLogin } from "../../../../../src/cli/setup/procedures/ssh/login.ts";
import { until } from "../../../../support/until.ts";

const skip = !existsSync("/usr/bin/ssh") && "needs ssh (package openssh-client)";

function userWith(t, config) {
  const HOME = t.testdir({ ".ssh": { config: `Host h1\n${config}\nHost other\n` } });
  writeFileSync(`${HOME}/ssh`, '#!/bin/sh\nexec /usr/bin/ssh -F "$HOME/.ssh/config" "$@"', { mode: 0o755 });
  return { HOME, PATH: `${HOME}:/usr/bin:/bin` };
}

for (const [config, expected] of Object.entries({
  "": {
    master: "argosy",
    connecttimeout: "8",
    serveraliveinterval: "4",
    controlpersist: "60",
    loginMs: 20_000,
  },
  "ConnectTimeout 90\nServerAliveInterval 30": {
    connecttimeout: "90",
    serveraliveinterval: "30",
    loginMs: 102_000,
  },
  "ControlPersist 5": { master: "argosy", controlpersist: "5" },
  "ControlMaster auto\nControlPath /none/%h\nControlPersist 1h": {
    master: "user",
    controlpath: "/none/h1",
    controlpersist: "3600",
  },
  "ControlMaster auto\nControlPath /none/%h": { master: null },
  "ControlMaster no": { master: null },
  "ControlPath none": { master: null },
  "ServerAliveInterval 0": { serveraliveinterval: "0" },
  "RequestTTY force\nRemoteCommand tmux": { requesttty: "false" },
}))
  test(JSON.stringify(config), { skip }, async (t) => {
    const environment = userWith(t, config);
    const facts = await readConfiguration(["--", "h1"], "test", { environment });
    const settings = sshSettings({ ...facts, purpose: "api", mayPrompt: false });
    const output = execFileSync("ssh", ["-G", ...settings.words, "h1"], {
      env: environment,
      encoding: "utf8",
    });
    t.has({ ...settings, ...Object.fromEntries(parseSshConfig(output)) }, expected);
  });

for (const sharing of ["auto", "no"])
  test(`a proxy's link is shown while the login waits, with ControlMaster ${sharing}`, {
    skip,
  }, async (t) => {
    const proxy = "sh -c 'echo Open this link >&2; until [ -e \"$HOME/seen\" ]; do sleep 0.1; done'";
    const environment = {
      ...userWith(t, `ControlMaster ${sharing}\nProxyCommand ${proxy}`),
      SSH_ASKPASS: "/bin/false",
    };
    const shown = [];
    const login = new SshLogin(
      { destination: "h1", sshOptions: [], scope: "test" },
      { environment, complain: (...lines) => shown.push(...lines) },
    );
    const connection = login.connect({
      target: "h1:2379",
      others: [],
      startTls: (socket) => connect({ socket }),
    });
    await until("a message is shown", () => shown.length > 0);
    t.same(shown, ["Open this link"]);
    writeFileSync(`${environment.HOME}/seen`, "");
    await t.rejects(connection, /ssh to h1 failed .*closed/);
  });
