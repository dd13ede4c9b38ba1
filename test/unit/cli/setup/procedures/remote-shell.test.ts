/** Logins as cloud images configure them. A stand-in for ssh runs the commands on this machine. */
import { chmodSync } from "node:fs";
import { type Test, test } from "tap";
import { RemoteShell } from "../../../../../src/cli/setup/procedures/remote-shell.ts";
import { SshLogin } from "../../../../../src/cli/setup/procedures/ssh/login.ts";

/** Like sudo-rs, it reads whatever has arrived, and keeps only the password. */
const sudo = `[ "$1 $2" = "-k -S" ] || exit 1
shift 2; printf 'Password: ' >&2
[ "$(dd bs=8192 count=1 2>/dev/null | head -n 1)" = secret ] || { cat; echo Sorry >&2; exit 1; }
USER_ID=0 exec "$@"`;

/** `login` runs before the shell. */
function open(t: Test, login: string, password = "secret"): Promise<RemoteShell> {
  const ssh = `case "$*" in -G*) exit; esac; for last; do :; done; ${login}; USER_ID=1000 sh -c "$last"`;
  const programs = Object.entries({ ssh, sudo, id: "echo $USER_ID" });
  const directory = t.testdir(
    Object.fromEntries(programs.map(([name, text]) => [name, `#!/bin/sh\n${text}`])),
  );
  for (const [name] of programs) chmodSync(`${directory}/${name}`, 0o755);
  const ports = { environment: { PATH: `${directory}:/usr/bin:/bin` }, complain() {} };
  const { signal } = new AbortController();
  return RemoteShell.open(
    new SshLogin({ destination: "u@h2", sshOptions: [] }, ports),
    signal,
    async () => password,
  );
}

test("a sudo user with a password, banners, a strict umask and no sbin in PATH", async (t) => {
  await using shell = await open(t, "printf Welcome; echo Authorized use only >&2; umask 077");
  t.match(await shell.run("cat; umask; printenv PATH; echo failed >&2; exit 3", "input\n"), {
    code: 3,
    stdout: /^input\n0022\n.*:\/usr\/sbin:/,
    stderr: /^failed\n$/,
  });
});

test("scripts share one session, and input never becomes a command", async (t) => {
  await using shell = await open(t, 'echo login >>"$0.log"');
  t.match(await shell.run("printf unread; exit 255", "exit 9\n".repeat(200_000)), {
    code: 255,
    stdout: /^unread$/,
  });
  t.match(await shell.run(`cat - ${t.testdirName}/ssh.log`), { code: 0, stdout: /^login\n$/ });
  await t.rejects(shell.run("cat", { bytes: 1, chunks: [Buffer.from("ab")] }), /the file changed/);
});

test("a wrong password", (t) => t.rejects(open(t, ":", "wrong"), /sudo failed for u@h2 .*Sorry.*mistyped/));

for (const code of [0, 142, 255])
  test(`a forced command that exits with ${code}`, (t) =>
    t.rejects(open(t, `echo 'Please login as the user "ubuntu"'; exit ${code}`), /as the user "ubuntu"/));
